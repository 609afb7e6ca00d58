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
  # A rolling update ignores the disruption budget, and would stop a validator while another is down. Run rollout.sh.
  updateStrategy:
    type: OnDelete
    # Clears the default of an existing StatefulSet, which is invalid with OnDelete.
    rollingUpdate: null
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
          image: &image witan:0.1.3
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
            - --set=rpc.hosts=witan-rpc,witan-rpc.$(NAMESPACE),witan-rpc.$(NAMESPACE).svc,witan-rpc.$(NAMESPACE).svc.cluster.local,$(POD).witan,$(POD).witan.$(NAMESPACE),$(POD).witan.$(NAMESPACE).svc,$(POD).witan.$(NAMESPACE).svc.cluster.local
          # Variables, unlike flags, also apply to the commands of `kubectl exec`.
          env:
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - {name: WITAN_HOME, value: /var/lib/witan/home}
            - {name: WITAN_KEY_PASSWORD_FILE, value: /secret/password}
            - {name: WITAN_RPC, value: "http://127.0.0.1:27001"}
            - {name: WITAN_RPC__LISTEN, value: "0.0.0.0:27001"}
            - {name: WITAN_METRICS__LISTEN, value: "0.0.0.0:27002"}
            - {name: WITAN_P2P__ADVERTISE, value: "$(POD).witan:27000"}
            - name: WITAN_P2P__PEERS
              valueFrom:
                configMapKeyRef: {name: witan, key: seed}
          ports:
            - {name: p2p, containerPort: 27000}
            - {name: rpc, containerPort: 27001}
            - {name: metrics, containerPort: 27002}
          # The probes avoid the RPC port, whose connections clients can use up.
          # This one allows an hour for a storage migration, which resumes if it is interrupted.
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 5
            failureThreshold: 720
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            timeoutSeconds: 5
            failureThreshold: 12
          # The disruption budget then counts only validators that vote.
          readinessProbe:
            httpGet: {path: /readyz/voting, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 5
          resources:
            requests: {cpu: "1", memory: 1Gi}
            limits: {memory: 4Gi}
          volumeMounts:
            - {name: data, mountPath: /var/lib/witan}
            - {name: keys, mountPath: /secret/password, subPath: password}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: tmp
          emptyDir: {}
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
