;; CRC-32C and Snappy for pages. `node scripts/assemble.mjs` writes it into page-codec-program.ts.
;;
;; Memory
;;        0  positions of earlier bytes, by hash, for `compress`: 8192 of 16 bits
;;    16384  the tables of CRC-32C: 16 of 256 words; the caller fills them in (base/checksum.ts)
;;    32768  for the caller, with spare bytes behind each range that is written: 16 for `compress`,
;;           36 for `decompress` (see $copy)
;;   196608  for `crc32c`: the remainder, at 197120 zeros, at 197632 the quotient
(module
  (memory (export "memory") 5)

  ;; The checksum of at most 128000 bytes. Continues from $crc, the checksum of the bytes before.
  ;;
  ;; Tables cost a load for each byte. So long input is first divided by a multiple of the CRC's
  ;; polynomial, which leaves the checksum as it is: x^209 + x^144 + x^54 + x^39 + x^14 + 1, to the
  ;; 16th power. It has six terms, all at whole bytes, so 16 bytes take six loads. Only the
  ;; remainder, some 418 bytes, goes through the tables.
  (func (export "crc32c") (param $at i32) (param $end i32) (param $crc i32) (result i32)
    (local $divided i32) (local $left i32)
    (local.set $crc (i32.xor (local.get $crc) (i32.const -1)))
    (local.set $left (i32.sub (local.get $end) (local.get $at)))
    (if (i32.ge_u (local.get $left) (i32.const 1024))
      (then
        (local.set $divided (i32.and (i32.sub (local.get $left) (i32.const 418)) (i32.const -16)))
        (local.set $left (i32.sub (local.get $left) (local.get $divided)))
        ;; The last term carries this into the first four bytes.
        (i32.store (i32.const 197214) (local.get $crc))
        (call $divide (local.get $at) (local.get $divided) (i32.const 197214) (i32.const 197632))
        ;; The quotient ends here.
        (memory.fill (i32.add (local.get $divided) (i32.const 197632)) (i32.const 0) (i32.const 448))
        (call $divide
          (i32.add (local.get $at) (local.get $divided))
          (local.get $left)
          (i32.add (local.get $divided) (i32.const 197214))
          (i32.const 196608))
        (local.set $at (i32.const 196608))
        (local.set $crc (i32.const 0))))
    (i32.xor
      (call $byTables (local.get $at) (i32.add (local.get $at) (local.get $left)) (local.get $crc))
      (i32.const -1)))

  ;; Adds to each of $count bytes what the quotient carries into it, and writes the sums to $to.
  ;; $earlier is the place in the quotient 418 bytes before them.
  (func $divide (param $at i32) (param $count i32) (param $earlier i32) (param $to i32)
    (local $end i32)
    (local.set $end (i32.add (local.get $at) (local.get $count)))
    (loop $sixteen
      (v128.store (local.get $to)
        (v128.xor
          (v128.xor
            (v128.xor (v128.load (local.get $at)) (v128.load (local.get $earlier)))
            (v128.xor (v128.load offset=28 (local.get $earlier)) (v128.load offset=78 (local.get $earlier))))
          (v128.xor (v128.load offset=108 (local.get $earlier)) (v128.load offset=288 (local.get $earlier)))))
      (local.set $at (i32.add (local.get $at) (i32.const 16)))
      (local.set $earlier (i32.add (local.get $earlier) (i32.const 16)))
      (local.set $to (i32.add (local.get $to) (i32.const 16)))
      (br_if $sixteen (i32.lt_u (local.get $at) (local.get $end)))))

  ;; $crc and the result are not inverted.
  (func $byTables (param $at i32) (param $end i32) (param $crc i32) (result i32)
    (local $second i32) (local $third i32) (local $fourth i32)
    (block $rest
      (loop $sixteen
        (br_if $rest (i32.gt_u (i32.add (local.get $at) (i32.const 16)) (local.get $end)))
        (local.set $crc (i32.xor (local.get $crc) (i32.load (local.get $at))))
        (local.set $second (i32.load offset=4 (local.get $at)))
        (local.set $third (i32.load offset=8 (local.get $at)))
        (local.set $fourth (i32.load offset=12 (local.get $at)))
        (local.set $crc
          (i32.xor
            (i32.xor
              (i32.xor
                (i32.xor
                  (i32.load offset=31744 (i32.and (i32.shl (local.get $crc) (i32.const 2)) (i32.const 1020)))
                  (i32.load offset=30720 (i32.and (i32.shr_u (local.get $crc) (i32.const 6)) (i32.const 1020))))
                (i32.xor
                  (i32.load offset=29696 (i32.and (i32.shr_u (local.get $crc) (i32.const 14)) (i32.const 1020)))
                  (i32.load offset=28672 (i32.and (i32.shr_u (local.get $crc) (i32.const 22)) (i32.const 1020)))))
              (i32.xor
                (i32.xor
                  (i32.load offset=27648 (i32.and (i32.shl (local.get $second) (i32.const 2)) (i32.const 1020)))
                  (i32.load offset=26624 (i32.and (i32.shr_u (local.get $second) (i32.const 6)) (i32.const 1020))))
                (i32.xor
                  (i32.load offset=25600 (i32.and (i32.shr_u (local.get $second) (i32.const 14)) (i32.const 1020)))
                  (i32.load offset=24576 (i32.and (i32.shr_u (local.get $second) (i32.const 22)) (i32.const 1020))))))
            (i32.xor
              (i32.xor
                (i32.xor
                  (i32.load offset=23552 (i32.and (i32.shl (local.get $third) (i32.const 2)) (i32.const 1020)))
                  (i32.load offset=22528 (i32.and (i32.shr_u (local.get $third) (i32.const 6)) (i32.const 1020))))
                (i32.xor
                  (i32.load offset=21504 (i32.and (i32.shr_u (local.get $third) (i32.const 14)) (i32.const 1020)))
                  (i32.load offset=20480 (i32.and (i32.shr_u (local.get $third) (i32.const 22)) (i32.const 1020)))))
              (i32.xor
                (i32.xor
                  (i32.load offset=19456 (i32.and (i32.shl (local.get $fourth) (i32.const 2)) (i32.const 1020)))
                  (i32.load offset=18432 (i32.and (i32.shr_u (local.get $fourth) (i32.const 6)) (i32.const 1020))))
                (i32.xor
                  (i32.load offset=17408 (i32.and (i32.shr_u (local.get $fourth) (i32.const 14)) (i32.const 1020)))
                  (i32.load offset=16384 (i32.and (i32.shr_u (local.get $fourth) (i32.const 22)) (i32.const 1020))))))))
        (local.set $at (i32.add (local.get $at) (i32.const 16)))
        (br $sixteen)))
    (block $done
      (loop $one
        (br_if $done (i32.ge_u (local.get $at) (local.get $end)))
        (local.set $crc
          (i32.xor
            (i32.shr_u (local.get $crc) (i32.const 8))
            (i32.load offset=16384
              (i32.shl
                (i32.and (i32.xor (local.get $crc) (i32.load8_u (local.get $at))) (i32.const 255))
                (i32.const 2)))))
        (local.set $at (i32.add (local.get $at) (i32.const 1)))
        (br $one)))
    (local.get $crc))

  ;; Copies from $from to [$to, $end), the lower bytes first, so that a range may repeat itself.
  ;; Writes up to 15 bytes more, or 36 if the ranges are less than 16 bytes apart.
  (func $copy (param $from i32) (param $to i32) (param $end i32)
    ;; The unused part of a page repeats a few zeros. In the loops, loads would wait for stores.
    ;; The shift, which counts modulo 64, leaves the bytes that are repeated.
    (if (i32.le_u (i32.sub (local.get $to) (local.get $from)) (i32.const 8))
      (then
        (if (i64.eqz
              (i64.shl
                (i64.load (local.get $from))
                (i64.extend_i32_u (i32.shl (i32.sub (local.get $from) (local.get $to)) (i32.const 3)))))
          (then
            (memory.fill (local.get $to) (i32.const 0) (i32.sub (local.get $end) (local.get $to)))
            (return)))))
    (loop $near
      ;; Of 16 bytes that overlap their source, those before the overlap are right. The distance
      ;; doubles each time.
      (if (i32.lt_u (i32.sub (local.get $to) (local.get $from)) (i32.const 16))
        (then
          (v128.store (local.get $to) (v128.load (local.get $from)))
          (local.set $to (i32.sub (i32.shl (local.get $to) (i32.const 1)) (local.get $from)))
          (br $near))))
    (loop $far
      (v128.store (local.get $to) (v128.load (local.get $from)))
      (local.set $from (i32.add (local.get $from) (i32.const 16)))
      (local.set $to (i32.add (local.get $to) (i32.const 16)))
      (br_if $far (i32.lt_u (local.get $to) (local.get $end)))))

  ;; Writes the elements in [$at, $end) out to [$to, $toEnd). Returns 1 if they are valid and fill
  ;; exactly that range, otherwise 0.
  (func (export "decompress") (param $at i32) (param $end i32) (param $to i32) (param $toEnd i32) (result i32)
    (local $begin i32) (local $tag i32) (local $length i32) (local $distance i32) (local $next i32)
    (local $from i32)
    (local.set $begin (local.get $to))
    (block $invalid
      (loop $element
        (if (i32.ge_u (local.get $at) (local.get $end))
          (then (return (i32.eq (local.get $to) (local.get $toEnd)))))
        (local.set $tag (i32.load8_u (local.get $at)))
        (local.set $at (i32.add (local.get $at) (i32.const 1)))
        (local.set $length (i32.add (i32.shr_u (local.get $tag) (i32.const 2)) (i32.const 1)))
        (if (i32.eqz (i32.and (local.get $tag) (i32.const 3)))
          (then
            ;; A literal. Above 60, the length is in the next byte or two.
            (if (i32.gt_u (local.get $length) (i32.const 60))
              (then
                (local.set $distance (i32.sub (local.get $length) (i32.const 60)))
                (br_if $invalid (i32.gt_u (local.get $distance) (i32.const 2)))
                (local.set $length
                  (i32.add
                    (i32.and
                      (i32.load16_u (local.get $at))
                      (i32.shr_u (i32.const 65535) (i32.sub (i32.const 16) (i32.shl (local.get $distance) (i32.const 3)))))
                    (i32.const 1)))
                (local.set $at (i32.add (local.get $at) (local.get $distance)))))
            (local.set $next (i32.add (local.get $to) (local.get $length)))
            (br_if $invalid (i32.gt_u (i32.add (local.get $at) (local.get $length)) (local.get $end)))
            (br_if $invalid (i32.gt_u (local.get $next) (local.get $toEnd)))
            (local.set $from (local.get $at))
            (local.set $at (i32.add (local.get $at) (local.get $length))))
          (else
            ;; A copy of earlier output.
            (if (i32.eq (i32.and (local.get $tag) (i32.const 3)) (i32.const 1))
              (then
                (local.set $length (i32.add (i32.and (i32.shr_u (local.get $tag) (i32.const 2)) (i32.const 7)) (i32.const 4)))
                (local.set $distance
                  (i32.or
                    (i32.load8_u (local.get $at))
                    (i32.shl (i32.shr_u (local.get $tag) (i32.const 5)) (i32.const 8))))
                (local.set $at (i32.add (local.get $at) (i32.const 1))))
              (else
                (br_if $invalid (i32.eq (i32.and (local.get $tag) (i32.const 3)) (i32.const 3)))
                (local.set $distance (i32.load16_u (local.get $at)))
                (local.set $at (i32.add (local.get $at) (i32.const 2)))
                ;; An element copies at most 64 bytes. Equal ones in a row are one long copy.
                (if (i32.eq (local.get $length) (i32.const 64))
                  (then
                    (loop $same
                      (if
                        (i32.and
                          (i32.lt_u (local.get $at) (local.get $end))
                          (i32.eq
                            (i32.and (i32.load (local.get $at)) (i32.const 0xffffff))
                            (i32.or (local.get $tag) (i32.shl (local.get $distance) (i32.const 8)))))
                        (then
                          (local.set $length (i32.add (local.get $length) (i32.const 64)))
                          (local.set $at (i32.add (local.get $at) (i32.const 3)))
                          (br $same))))))))
            (local.set $next (i32.add (local.get $to) (local.get $length)))
            (br_if $invalid (i32.gt_u (local.get $at) (local.get $end)))
            (br_if $invalid (i32.gt_u (local.get $next) (local.get $toEnd)))
            (br_if $invalid (i32.eqz (local.get $distance)))
            (br_if $invalid (i32.gt_u (local.get $distance) (i32.sub (local.get $to) (local.get $begin))))
            (local.set $from (i32.sub (local.get $to) (local.get $distance)))))
        ;; Most elements have at most 16 bytes.
        (if (i32.and
              (i32.le_u (local.get $length) (i32.const 16))
              (i32.ge_u (i32.sub (local.get $to) (local.get $from)) (local.get $length)))
          (then (v128.store (local.get $to) (v128.load (local.get $from))))
          (else (call $copy (local.get $from) (local.get $to) (local.get $next))))
        (local.set $to (local.get $next))
        (br $element)))
    (i32.const 0))

  ;; Writes [$from, $end) as a literal to $to and returns the end of it.
  (func $literal (param $from i32) (param $end i32) (param $to i32) (result i32)
    (local $last i32)
    (if (i32.eq (local.get $from) (local.get $end)) (then (return (local.get $to))))
    (local.set $last (i32.sub (i32.sub (local.get $end) (local.get $from)) (i32.const 1)))
    (if (i32.lt_u (local.get $last) (i32.const 60))
      (then
        (i32.store8 (local.get $to) (i32.shl (local.get $last) (i32.const 2)))
        (local.set $to (i32.add (local.get $to) (i32.const 1))))
      (else
        (i32.store16 offset=1 (local.get $to) (local.get $last))
        (if (i32.lt_u (local.get $last) (i32.const 256))
          (then
            (i32.store8 (local.get $to) (i32.const 240))
            (local.set $to (i32.add (local.get $to) (i32.const 2))))
          (else
            (i32.store8 (local.get $to) (i32.const 244))
            (local.set $to (i32.add (local.get $to) (i32.const 3)))))))
    (local.set $end (i32.add (i32.add (local.get $to) (local.get $last)) (i32.const 1)))
    (call $copy (local.get $from) (local.get $to) (local.get $end))
    (local.get $end))

  ;; Writes the elements of [$from, $end), at most 65536 bytes, to $to and returns the end of them.
  (func (export "compress") (param $from i32) (param $end i32) (param $to i32) (result i32)
    (local $at i32) (local $done i32) (local $last i32) (local $word i32) (local $place i32)
    (local $earlier i32) (local $distance i32) (local $length i32) (local $part i32) (local $differ i64)
    (memory.fill (i32.const 0) (i32.const 0) (i32.const 16384))
    (local.set $done (local.get $from))
    (local.set $at (i32.add (local.get $from) (i32.const 1)))
    ;; Searches read eight bytes at a time, and must not read behind the end.
    (local.set $last (i32.sub (local.get $end) (i32.const 8)))
    (block $finished
      (loop $search
        (br_if $finished (i32.gt_s (local.get $at) (local.get $last)))
        (local.set $word (i32.load (local.get $at)))
        (local.set $place
          (i32.and
            (i32.shr_u (i32.mul (local.get $word) (i32.const 0x9E3779B1)) (i32.const 18))
            (i32.const 16382)))
        (local.set $earlier (i32.add (local.get $from) (i32.load16_u (local.get $place))))
        (i32.store16 (local.get $place) (i32.sub (local.get $at) (local.get $from)))
        (if (i32.ne (i32.load (local.get $earlier)) (local.get $word))
          (then
            ;; The longer nothing repeats, the larger the steps.
            (local.set $at
              (i32.add
                (i32.add (local.get $at) (i32.const 1))
                (i32.shr_u (i32.sub (local.get $at) (local.get $done)) (i32.const 6))))
            (br $search)))
        (local.set $distance (i32.sub (local.get $at) (local.get $earlier)))
        (block $begun
          (loop $back
            (br_if $begun (i32.eq (local.get $at) (local.get $done)))
            (br_if $begun (i32.eq (local.get $earlier) (local.get $from)))
            (br_if $begun
              (i32.ne
                (i32.load8_u (i32.sub (local.get $at) (i32.const 1)))
                (i32.load8_u (i32.sub (local.get $earlier) (i32.const 1)))))
            (local.set $at (i32.sub (local.get $at) (i32.const 1)))
            (local.set $earlier (i32.sub (local.get $earlier) (i32.const 1)))
            (br $back)))
        (local.set $to (call $literal (local.get $done) (local.get $at) (local.get $to)))
        (local.set $done (local.get $at))
        (local.set $at (i32.add (local.get $at) (i32.const 4)))
        (block $ended
          (loop $eight
            (if (i32.le_s (local.get $at) (local.get $last))
              (then
                (local.set $differ
                  (i64.xor
                    (i64.load (local.get $at))
                    (i64.load (i32.sub (local.get $at) (local.get $distance)))))
                (if (i64.eqz (local.get $differ))
                  (then
                    (local.set $at (i32.add (local.get $at) (i32.const 8)))
                    (br $eight)))
                (local.set $at
                  (i32.add (local.get $at) (i32.wrap_i64 (i64.shr_u (i64.ctz (local.get $differ)) (i64.const 3)))))
                (br $ended))))
          (loop $one
            (br_if $ended (i32.eq (local.get $at) (local.get $end)))
            (br_if $ended
              (i32.ne
                (i32.load8_u (local.get $at))
                (i32.load8_u (i32.sub (local.get $at) (local.get $distance)))))
            (local.set $at (i32.add (local.get $at) (i32.const 1)))
            (br $one)))
        (local.set $length (i32.sub (local.get $at) (local.get $done)))
        (loop $copies
          ;; A copy has 1 to 64 bytes. 4 or more are left for the last one, whose short form needs
          ;; them.
          (local.set $part (local.get $length))
          (if (i32.gt_u (local.get $length) (i32.const 64))
            (then (local.set $part (select (i32.const 60) (i32.const 64) (i32.lt_u (local.get $length) (i32.const 68))))))
          (if (i32.and (i32.lt_u (local.get $part) (i32.const 12)) (i32.lt_u (local.get $distance) (i32.const 2048)))
            (then
              (i32.store16 (local.get $to)
                (i32.or
                  (i32.or
                    (i32.sub (i32.shl (local.get $part) (i32.const 2)) (i32.const 15))
                    (i32.shl (i32.shr_u (local.get $distance) (i32.const 8)) (i32.const 5)))
                  (i32.shl (local.get $distance) (i32.const 8))))
              (local.set $to (i32.add (local.get $to) (i32.const 2))))
            (else
              (i32.store8 (local.get $to) (i32.sub (i32.shl (local.get $part) (i32.const 2)) (i32.const 2)))
              (i32.store16 offset=1 (local.get $to) (local.get $distance))
              (local.set $to (i32.add (local.get $to) (i32.const 3)))))
          (local.set $length (i32.sub (local.get $length) (local.get $part)))
          (br_if $copies (local.get $length)))
        (local.set $done (local.get $at))
        (br $search)))
    (call $literal (local.get $done) (local.get $end) (local.get $to))))
