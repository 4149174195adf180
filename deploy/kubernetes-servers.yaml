# Three servers of one room. Build an image with deploy/Dockerfile, put its name below, and then:
#
#   (umask 077; node -e "import('harmonydb').then(db => console.log(db.generateSecret()))" > secret.txt)
#   kubectl create secret generic harmonydb-room --from-file=secret.txt
#   kubectl apply -f deploy/kubernetes-servers.yaml
#
# The pods run, but none is ready before you have created the room. Do that once, by hand:
#
#   kubectl exec harmonydb-server-0 -- harmonydb init --dir /data/room --room shop
#   kubectl exec harmonydb-server-0 -- harmonydb status --dir /data/room
#
# Never run `init` from an init container or in an image: new volumes would begin the room again.
#
# Give your other peers the three addresses of --signaling. Those names hold in this namespace.
#
# `recover` and `restore` need a stopped server. Scale the StatefulSet to 0, and run them in a pod of
# the same image that mounts the claim, such as data-harmonydb-server-0, at /data. After
# `restore`, run `init` there, too.
#
# After each change of the pods, such as a new image, apply this file and run:
#
#   node deploy/roll.mjs harmonydb-server
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: harmonydb-server
spec:
  # As many as --servers. A spare pod would be ready, too, and let a drain take two voters.
  replicas: 3
  serviceName: harmonydb-servers
  # No server of a new room is ready before all three have met. In order, the second would never start.
  podManagementPolicy: Parallel
  # With Parallel, a rolling update would stop a pod while another one is not ready.
  updateStrategy:
    type: OnDelete
  selector:
    matchLabels:
      app.kubernetes.io/name: harmonydb-server
  template:
    metadata:
      labels:
        app.kubernetes.io/name: harmonydb-server
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      # Two servers on one node would fail together, and take the majority with them.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: harmonydb-server
      containers:
        - name: server
          image: registry.example/my-app:1
          args:
            - serve
            - --dir=/data/room
            - --room=shop
            - --secret-file=/etc/harmonydb/secret.txt
            - --servers=3
            - --host=0.0.0.0
            - --signaling=ws://harmonydb-server-0.harmonydb-servers:8787/signal
            - --signaling=ws://harmonydb-server-1.harmonydb-servers:8787/signal
            - --signaling=ws://harmonydb-server-2.harmonydb-servers:8787/signal
            - --metrics-port=9464
            - --metrics-host=0.0.0.0
            - --json
          ports:
            - name: http
              containerPort: 8787
            - name: metrics
              containerPort: 9464
          # Another pod may be stopped while this one counts as ready, so one failure is enough.
          readinessProbe:
            httpGet:
              path: /ready
              port: http
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 1
          # It does not depend on the other servers, so a lost majority restarts none.
          livenessProbe:
            httpGet:
              path: /health
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            requests:
              cpu: "1"
              memory: 1Gi
            limits:
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /data
            - name: secret
              mountPath: /etc/harmonydb
              readOnly: true
            - name: tmp
              mountPath: /tmp
      volumes:
        - name: secret
          secret:
            secretName: harmonydb-room
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 20Gi
---
# The names under which the servers reach each other, also before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: harmonydb-servers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: harmonydb-server
  ports:
    - name: http
      port: 8787
    - name: metrics
      port: 9464
---
# Draining nodes never takes two servers away.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: harmonydb-server
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: harmonydb-server
