# A cell of three hosts. Put the names of your image and your site below, and then:
#
#   kubectl create secret generic harmonydb --from-file=host.key
#   kubectl apply -f deploy/kubernetes.yaml
#   kubectl exec harmonydb-0 -- harmonydb rooms list --dir /data/rooms
#
# For a backup, switch --backup on below, and put the AWS_ variables of your bucket into a secret:
#
#   kubectl create secret generic harmonydb-bucket --from-env-file=.env.bucket
#
# After each change of the pods, such as a new image, apply this file and run `node deploy/roll.mjs`.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: harmonydb
spec:
  # A cell has three hosts. For more rooms, run another cell under another name.
  replicas: 3
  serviceName: harmonydb-cell
  # No host of a new cell is ready before all three answer. In order, the second would never start.
  podManagementPolicy: Parallel
  # With Parallel, a rolling update would stop a pod while another one is not ready.
  updateStrategy:
    type: OnDelete
  selector:
    matchLabels:
      app.kubernetes.io/name: harmonydb
  template:
    metadata:
      labels:
        app.kubernetes.io/name: harmonydb
    spec:
      terminationGracePeriodSeconds: 60
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      # Two hosts on one node would fail together, and take the majority with them.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: harmonydb
      containers:
        - name: host
          image: registry.example/my-app:1
          args:
            - host
            - --dir=/data/rooms
            - --rules=rules.ts
            - --host-key-file=/etc/harmonydb/host.key
            - --host=0.0.0.0
            - --cell=http://harmonydb-0.harmonydb-cell:8787,http://harmonydb-1.harmonydb-cell:8787,http://harmonydb-2.harmonydb-cell:8787
            # All private addresses. Narrow it to the network of your ingress.
            - --trust-proxy=uniquelocal
            - --metrics-port=9464
            - --metrics-host=0.0.0.0
            - --json
            # - --backup=s3://bucket/app
          envFrom:
            - secretRef:
                name: harmonydb-bucket
                optional: true
          ports:
            - name: http
              containerPort: 8787
            - name: metrics
              containerPort: 9464
          readinessProbe:
            httpGet:
              path: /ready
              port: http
            periodSeconds: 2
            timeoutSeconds: 2
          # Restarts a host that a rule has stalled for a minute. It does not depend on other hosts.
          livenessProbe:
            httpGet:
              path: /health
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          lifecycle:
            # The ingress needs a moment to learn that this host goes.
            preStop:
              exec:
                command: [sleep, "5"]
          resources:
            requests:
              cpu: "1"
              memory: 2Gi
            limits:
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /data
            - name: key
              mountPath: /etc/harmonydb
              readOnly: true
            - name: tmp
              mountPath: /tmp
      volumes:
        - name: key
          secret:
            secretName: harmonydb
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
# The names under which the hosts reach each other, also before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: harmonydb-cell
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: harmonydb
  ports:
    - name: http
      port: 8787
    - name: metrics
      port: 9464
---
# For the ingress: the hosts that are ready.
apiVersion: v1
kind: Service
metadata:
  name: harmonydb
spec:
  selector:
    app.kubernetes.io/name: harmonydb
  ports:
    - name: http
      port: 80
      targetPort: http
---
# Only the rooms are public. The controller has to pass on WebSockets that are silent for a minute.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: harmonydb
  annotations:
    # A call may be this large. Controllers that are built on nginx allow 1 MiB by default.
    nginx.ingress.kubernetes.io/proxy-body-size: 20m
    nginx.org/client-max-body-size: 20m
    # The controller of F5 passes on WebSockets only to the services that are named here.
    nginx.org/websocket-services: harmonydb
spec:
  tls:
    - hosts: [app.example]
      secretName: harmonydb-tls
  rules:
    - host: app.example
      http:
        paths:
          - path: /rooms
            pathType: Prefix
            backend:
              service:
                name: harmonydb
                port:
                  name: http
---
# Draining nodes never takes two hosts away.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: harmonydb
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: harmonydb
