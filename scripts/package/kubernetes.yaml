# Three Quorate nodes in Kubernetes. They form a cluster by themselves. docs/deployment.md describes the image, the certificates and
# changes of the cluster. tests/install/kubernetes-check.sh checks this file.

# The name of each node. Nodes must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: quorate-nodes
  labels: {app: quorate}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: quorate}
  ports:
    - {name: clients, port: 7001}
    - {name: peers, port: 7101}
---
# The address for clients: https://quorate:7001. Every ready node can answer.
apiVersion: v1
kind: Service
metadata:
  name: quorate
  labels: {app: quorate}
spec:
  selector: {app: quorate}
  ports:
    - {name: clients, port: 7001}
---
# Kubernetes evicts at most one node at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: quorate
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: quorate}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: quorate
  labels: {app: quorate}
spec:
  replicas: 3
  serviceName: quorate-nodes
  # A new cluster needs all nodes, so no node can wait until the one before it is ready.
  podManagementPolicy: Parallel
  # An automatic update does not look at the nodes before the updated one. It would restart quorate-2 while quorate-0 is down, and writes
  # would stop. A node therefore gets its update when its pod is deleted.
  updateStrategy: {type: OnDelete}
  minReadySeconds: 5
  selector:
    matchLabels: {app: quorate}
  template:
    metadata:
      labels: {app: quorate}
    spec:
      # Kubernetes would describe each service in variables such as QUORATE_PORT.
      enableServiceLinks: false
      automountServiceAccountToken: false
      # Above the sum of the stop_* settings, which is 76 seconds by default, and the time of preStop.
      terminationGracePeriodSeconds: 120
      securityContext:
        runAsNonRoot: true
        runAsUser: 990
        runAsGroup: 990
        fsGroup: 990
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: quorate}
      # With fewer than three zones, one of them has a majority, and `quorate status` warns of it.
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          # A cluster without zones must be able to run the pods, too.
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: quorate}
      containers:
        - name: quorate
          image: quorate:0.2.0
          args: [serve]
          # QUORATE_BACKUP_TARGET, QUORATE_BACKUP_KEY_FILE and the credentials of the bucket: see docs/backups.md.
          envFrom:
            - secretRef: {name: quorate-backups, optional: true}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            # Empty unless Kubernetes copies this label from the machine to its pods.
            - name: QUORATE_ZONE
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
            # The ordinals count from 0, and the node ids from 1: quorate-0 is node 1.
            - {name: QUORATE_JOIN, value: "quorate-0.quorate-nodes,quorate-1.quorate-nodes,quorate-2.quorate-nodes"}
            - {name: QUORATE_DATA_DIR, value: /var/lib/quorate}
            - {name: QUORATE_LISTEN, value: "0.0.0.0:7001"}
            - {name: QUORATE_PEER_LISTEN, value: "0.0.0.0:7101"}
            - {name: QUORATE_TLS_CERT, value: /etc/quorate/tls/$(POD_NAME).pem}
            - {name: QUORATE_TLS_KEY, value: /etc/quorate/tls/$(POD_NAME).key}
            - {name: QUORATE_TLS_CA, value: /etc/quorate/tls/ca.pem}
          ports:
            - {name: clients, containerPort: 7001}
            - {name: peers, containerPort: 7101}
          livenessProbe:
            httpGet: {path: /livez, port: clients, scheme: HTTPS}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            # A problem of all nodes, such as slow disks, must not leave the service without a pod.
            httpGet: {path: "/readyz?exclude=shared", port: clients, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          lifecycle:
            preStop:
              # The service sends new connections here until all machines know that this node stops.
              exec: {command: [sleep, "5"]}
          resources:
            # The default caches fit this limit. With a lower one, a node shrinks them. The request equals the
            # limit, because a node sizes its caches by the limit.
            requests: {cpu: "1", memory: 5Gi}
            limits: {memory: 5Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/quorate}
            - {name: certs, mountPath: /etc/quorate/tls, readOnly: true}
      volumes:
        - name: certs
          secret: {secretName: quorate-certs, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          # Enough for about 7 million payments: see docs/sizing.md.
          requests: {storage: 20Gi}
