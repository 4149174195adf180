/** Texts, with searches that find them and searches that do not. */
const england = '🏴\u{e0067}\u{e0062}\u{e0065}\u{e006e}\u{e0067}\u{e007f}'
const wales = '🏴\u{e0067}\u{e0062}\u{e0077}\u{e006c}\u{e0073}\u{e007f}'

export const spellingSamples: readonly (readonly [text: string, hits: string[], misses: string[]])[] = [
  ['Pat O’Brien', ['ob', 'obri', 'obrien', 'brien', "o'", "o'brien", 'o brien', 'pat ob'], ['obriens', 'rien']],
  ['Obrien', ["o'b", 'O’Brien', 'o´brien'], ['brien']],
  ['brien o brien', ["o'brien"], ['obrien']],
  ["O'Neill's pub", ['oneills', "oneill's", "o'neills"], []],
  ["don't, you’ll rock'n'roll", ['dont', 'youl', 'youll', 'rocknroll', 'dont youll'], ['donts']],
  ["l’été D'Souza qu’il c'est dell'arte", ['lete', 'dsouza', 'quil', 'cest', 'dellarte'], []],
  ['Hawaiʻi компʼютер ג׳ון', ['hawaii', 'компютер', "комп'ютер", 'גון'], []],
  ['Free Wi-Fi', ['wifi', 'WiFi', 'wif', 'wi-fi', 'wi fi', 'fi', 'free wifi'], ['wifis', 'ifi']],
  ['fi-wi, wi fi, e - mail', ['wi-fi'], ['wifi', 'email']],
  ['e\u2011mail T\u2010shirts X-ray U-Bahn', ['email', 'tshirt', 'xray', 'ubahn', 'email tshirts'], ['emails']],
  ['COVID-19 3-D yo-yo Jean-Luc', ['covid19', '3d', 'yoyo', 'jeanluc'], ['covid20']],
  ['non-stop check-in, to-do, co-op, mother-in-law', ['nonstop', 'checkin', 'todo', 'coop', 'motherinlaw'], []],
  ['과일', ['ㄱ', '고', '과', '광', '과이', '과일'], ['구', '관']],
  ['달걀 닭', ['닭', '달갸', '달걀'], ['닮']],
  ['없어 의원', ['업', '없', '없ㅇ', '으', '읭', '의우', '없어 으'], ['엄']],
  ['🇦🇺🇸🇪', ['🇦🇺', '🇸🇪', '🇸🇪🇦🇺'], ['🇺🇸', '🇪🇸', '🇺🇦', '🇸🇸']],
  [england, [england], [wales]],
  ['👩🏽‍🚀 ❤️‍🔥 1️⃣', ['👩‍🚀', '👩', '❤‍🔥', '1️⃣', '1'], []],
  ['👩🚀 1', ['👩🚀'], ['👩‍🚀', '1️⃣']],
  ['كريم مصطفى مدرسة ٤٥', ['کریم', 'كریم', 'مصطفی', 'مصطفي', 'مدرسه', '45', '۴۵', '4 کری'], ['46']],
  ['رئیس کیکی 78 ۹۰', ['رئيس', 'رییس', 'كيكي', '۷۸', '٧', '90', '٩٠'], []],
  ['می\u200cروم خانه\u200cها', ['میروم', 'می روم', 'مي\u200cروم', 'خانه ها'], []],
  ['می روم دانش آموز', ['می\u200cروم', 'دانش\u200cآموز'], []],
  ['5€ +tax #️⃣', ['€', ' € ', '+ €', '＋', '5 €', '#️⃣', '"', '(€)'], ['$', '€ %', '++', '→', '@', '*️⃣']],
]
