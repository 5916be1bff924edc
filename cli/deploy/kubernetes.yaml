# Three peers that find each other by the name of a headless service. Programs embed a peer of their own, or talk to one of these.
#   kubectl create secret generic grapevine --from-literal=mesh='a long secret'
#   kubectl apply -f kubernetes.yaml
apiVersion: v1
kind: Service
metadata:
  name: grapevine
  labels: { app: grapevine }
spec:
  clusterIP: None
  # The first peer has to be found before anybody is ready.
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
      # It hands over what it works on first.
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
          # Put the name of your registry before it. Keep a tag: an image without one is pulled at each start.
          image: grapevine:0.2.0
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          args: [up, --data, /data, --listen, /ip4/0.0.0.0/tcp/4001, --join, 'dns:grapevine', --expect-peers, '3', --monitor, '0.0.0.0:9464', --log, info]
          env:
            - name: GRAPEVINE_MESH
              valueFrom:
                secretKeyRef: { name: grapevine, key: mesh }
          ports:
            - { name: mesh, containerPort: 4001 }
            - { name: metrics, containerPort: 9464 }
          # It opens all its topics first, which takes long on a cold disk.
          startupProbe:
            httpGet: { path: /healthz, port: metrics }
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 720
          # A minute without an answer: a busy peer may take seconds, and killing it would make more work for all.
          livenessProbe:
            httpGet: { path: /healthz, port: metrics }
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: metrics }
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests: { cpu: 100m, memory: 256Mi }
          volumeMounts:
            - { name: data, mountPath: /data }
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
