# Four validators of one owner. They need the Secret witan-keys and the ConfigMap witan: see docs/deploying.md.
apiVersion: v1
kind: Service
metadata:
  name: witan
spec:
  clusterIP: None
  # Validators become ready only after they have reached each other.
  publishNotReadyAddresses: true
  selector: {app: witan}
  ports:
    - {name: p2p, port: 27000}
    - {name: metrics, port: 27002}
---
apiVersion: v1
kind: Service
metadata:
  name: witan-rpc
spec:
  selector: {app: witan}
  ports:
    - {name: rpc, port: 27001}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: witan
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: witan}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: witan
spec:
  serviceName: witan
  replicas: 4
  # No pod is ready before a quorum runs.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: witan}
  template:
    metadata:
      labels: {app: witan}
    spec:
      automountServiceAccountToken: false
      # Service links would set WITAN_RPC_* variables.
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 10001
        # The default would make the key files group-writable at every start, and the node would refuse them.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: witan}
      initContainers:
        - name: home
          image: &image witan:0.1.2
          securityContext: &restricted
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          # Existing files stay, since a validator key may have been rotated.
          command:
            - sh
            - -euc
            - |
              umask 077
              mkdir -p /var/lib/witan/home/keys
              cd /var/lib/witan/home
              copy() { [ -e "$2" ] || { cat "$1" > copying && mv copying "$2"; }; }
              for key in node validator; do copy "/secret/$(uname -n)-$key.key" "keys/$key.key"; done
              copy /config/genesis.json genesis.json
          volumeMounts:
            - {name: data, mountPath: /var/lib/witan}
            - {name: keys, mountPath: /secret}
            - {name: config, mountPath: /config}
      containers:
        - name: witan
          image: *image
          securityContext: *restricted
          args:
            - start
            - --home=/var/lib/witan/home
            - --password-file=/secret/password
            - --rpc-listen=0.0.0.0:27001
            - --metrics-listen=0.0.0.0:27002
            - --set=rpc.hosts=witan-rpc
            - --set=p2p.advertise=$(POD).witan:27000
          env:
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: WITAN_P2P__PEERS
              valueFrom:
                configMapKeyRef: {name: witan, key: seed}
          ports:
            - {name: p2p, containerPort: 27000}
            - {name: rpc, containerPort: 27001}
            - {name: metrics, containerPort: 27002}
          # Allows an hour for a storage migration, which resumes if it is interrupted.
          startupProbe:
            httpGet: {path: /livez, port: rpc}
            periodSeconds: 5
            failureThreshold: 720
          livenessProbe:
            httpGet: {path: /livez, port: rpc}
            timeoutSeconds: 5
            failureThreshold: 12
          # A rolling update then waits for each validator's vote.
          readinessProbe:
            httpGet: {path: /readyz/voting, port: rpc}
            timeoutSeconds: 5
          resources:
            requests: {cpu: "1", memory: 1Gi}
            limits: {memory: 4Gi}
          volumeMounts:
            - {name: data, mountPath: /var/lib/witan}
            - {name: keys, mountPath: /secret/password, subPath: password}
      volumes:
        - name: keys
          secret: {secretName: witan-keys, defaultMode: 288}
        - name: config
          configMap: {name: witan}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 100Gi}
