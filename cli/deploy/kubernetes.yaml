# Three peers that find each other through a headless service. Clients connect to `grapevine-clients`, without TLS.
# With `kubectl port-forward`, use port 19092 for Kafka.
# `no-admin` keeps the applications' login from managing the cluster. Add operators with `grapevine user create`.
#   kubectl create secret generic grapevine --from-file=users --from-file=mesh=<(openssl rand -hex 32 | tr -d '\n')
# The file `users` has one NAME:PASSWORD per line.
#   kubectl apply -f kubernetes.yaml
# Scale down by one pod at a time, and then remove its peer. If the pod returns, `--rejoin` makes it a new peer.
#   kubectl scale statefulset grapevine --replicas 4 && kubectl wait --for delete pod/grapevine-4
#   kubectl exec grapevine-0 -- grapevine peer delete grapevine-4
apiVersion: v1
kind: Service
metadata:
  name: grapevine
  labels: { app: grapevine }
spec:
  clusterIP: None
  # The peers must be able to find each other before any of them is ready.
  publishNotReadyAddresses: true
  selector: { app: grapevine }
  ports:
    - { name: mesh, port: 4001 }
    - { name: metrics, port: 9464 }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: grapevine
spec:
  serviceName: grapevine
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: grapevine }
  template:
    metadata:
      labels: { app: grapevine }
      annotations:
        prometheus.io/scrape: 'true'
        prometheus.io/port: '9464'
    spec:
      # A peer needs this time to hand its work over to other peers before it stops.
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        fsGroup: 1000
        # Otherwise each start waits until the owner of every file has been set again.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: { app: grapevine }
      containers:
        - name: peer
          # Prefix the image with your registry. Keep a tag, because an image without a tag is pulled at each start.
          image: grapevine:0.5.0
          securityContext: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: [ALL] } }
          args: [up, --data, /data, --listen, /ip4/0.0.0.0/tcp/4001, --join, 'dns:grapevine', --production, --rejoin, --monitor, '0.0.0.0:9464', --log, info]
          env:
            - name: GRAPEVINE_MESH
              valueFrom:
                secretKeyRef: { name: grapevine, key: mesh }
            - name: GRAPEVINE_USER
              valueFrom:
                secretKeyRef: { name: grapevine, key: users }
            - { name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            - name: GRAPEVINE_SERVE
              value: >-
                everything=0.0.0.0?plain&no-admin
                kafka=0.0.0.0?plain&no-admin&advertise=$(POD).grapevine.$(NAMESPACE).svc
                kafka=127.0.0.1:19092?no-admin&name=forwarded
          ports:
            - { name: mesh, containerPort: 4001 }
            - { name: metrics, containerPort: 9464 }
          # A starting peer opens all its topics first, which takes long on a cold disk.
          startupProbe:
            httpGet: { path: /healthz, port: metrics }
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 720
          # Restarts a peer only after a minute without an answer. A busy peer may take seconds to answer, and a restart adds load to all peers.
          livenessProbe:
            httpGet: { path: /healthz, port: metrics }
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          # The disks of all pods fill up together. The pods then stay in service, so that consumers can drain them.
          readinessProbe:
            httpGet: { path: /readyz/consumers, port: metrics }
            periodSeconds: 5
            timeoutSeconds: 5
          # The memory watermarks follow the limit. A CPU limit would pause the peer, and cause elections.
          resources:
            requests: { cpu: 500m, memory: 1Gi }
            limits: { memory: 1Gi }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - { name: tmp, emptyDir: {} }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: grapevine
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: grapevine }
---
apiVersion: v1
kind: Service
metadata:
  name: grapevine-clients
spec:
  selector: { app: grapevine }
  ports:
    - { name: sqs, port: 9324 }
    - { name: amqp, port: 5672 }
    - { name: kafka, port: 9092 }
    - { name: stomp, port: 61613 }
    - { name: openwire, port: 61616 }
    - { name: mqtt, port: 1883 }
    - { name: pulsar, port: 6650 }
    - { name: pulsar-admin, port: 8080 }
    - { name: rabbitmq-api, port: 15672 }
    - { name: schema-registry, port: 8081 }
