apiVersion: apps/v1
kind: StatefulSet
metadata: {name: conclave, labels: {app.kubernetes.io/name: conclave}}
spec:
  serviceName: conclave-peers
  # To add nodes, raise the number. To take the last pod away, see "Upgrade and scale" in docs/operations/kubernetes.md.
  replicas: 3
  # A node is ready when a majority runs. One that had to be ready before the next one starts would wait for ever.
  podManagementPolicy: Parallel
  minReadySeconds: 5
  # A volume is deleted by hand: it may be the last one that has the data.
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector: {matchLabels: {app.kubernetes.io/name: conclave}}
  template:
    metadata: {labels: {app.kubernetes.io/name: conclave}}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # A node that is to stop may have to wait until another one is back and has refilled its volume. Six hours are enough
      # for 100 GiB at 5 MB/s. After that, the kubelet stops the node, safe or not.
      terminationGracePeriodSeconds: 21600
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      # Before you add a fourth pod, give each its own machine with this rule. It would strand pods that share one already.
      # affinity:
      #   podAntiAffinity:
      #     requiredDuringSchedulingIgnoredDuringExecution:
      #       - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app.kubernetes.io/name: conclave}}}
      topologySpreadConstraints:
        # Two nodes on one machine would die together, and with them the majority. For a trial on fewer machines, remove this item.
        - maxSkew: 1
          minDomains: 3
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          # Otherwise a tainted machine, such as the control plane, counts as one without pods, and no other may get a second.
          nodeTaintsPolicy: Honor
          labelSelector: {matchLabels: {app.kubernetes.io/name: conclave}}
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          nodeTaintsPolicy: Honor
          labelSelector: {matchLabels: {app.kubernetes.io/name: conclave}}
      containers:
        - name: conclave
          image: conclave
          args: [serve]
          envFrom: [{configMapRef: {name: conclave}}]
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            # [::] includes IPv4.
            - {name: CONCLAVE_PEER_LISTEN, value: "[::]:7400"}
            - {name: CONCLAVE_PEER_ADVERTISE, value: "$(POD_NAME).conclave-peers:7400"}
            # The first three pods, also when there are more.
            - name: CONCLAVE_SEEDS
              value: "conclave-0.conclave-peers:7401,conclave-1.conclave-peers:7401,conclave-2.conclave-peers:7401"
            - {name: CONCLAVE_CLUSTER_SECRET_FILE, value: /run/secrets/conclave/cluster/secret}
            - {name: CONCLAVE_CERTIFICATE, value: /run/secrets/conclave/tls/tls.crt}
            - {name: CONCLAVE_KEY, value: /run/secrets/conclave/tls/tls.key}
            - {name: CONCLAVE_HTTP, value: "[::]:9222"}
            - {name: CONCLAVE_LOG_FORMAT, value: json}
            # A pod has the zone of its machine from Kubernetes 1.35 on.
            - {name: CONCLAVE_MACHINE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: CONCLAVE_ZONE, valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}}
          ports:
            - {name: c2s, containerPort: 5222}
            - {name: c2s-tls, containerPort: 5223}
            - {name: peers, containerPort: 7400}
            - {name: enter, containerPort: 7401}
            - {name: http, containerPort: 9222}
          # Holds the liveness probe off for up to six hours, while a node loads its state and catches up. /healthz could not do that,
          # because it answers from the first moment.
          startupProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 10800
            terminationGracePeriodSeconds: 60
          # A node that waits for others is alive. Restarting it would help nobody. A node that hangs must not get the pod's long
          # grace period.
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 60
          readinessProbe: {httpGet: {path: /readyz, port: http}, periodSeconds: 2, timeoutSeconds: 2, failureThreshold: 2}
          lifecycle:
            # Waits until the other nodes can do without this one, and sends the clients away when balancers have let go of it.
            # If another node fails meanwhile, it waits for that one, too. With two replicas it fails, and the pod stops anyway.
            preStop: {exec: {command: [conclave, cluster, drain, --self, --when-safe, --linger, "5", --wait]}}
          resources:
            requests: {cpu: 250m, memory: 512Mi}
            limits: {memory: 2Gi}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /var/lib/conclave}
            - {name: cluster, mountPath: /run/secrets/conclave/cluster, readOnly: true}
            - {name: tls, mountPath: /run/secrets/conclave/tls, readOnly: true}
      volumes:
        # 288 is 0440 in octal digits.
        - {name: cluster, secret: {secretName: conclave-cluster, defaultMode: 288}}
        - {name: tls, secret: {secretName: conclave-tls, defaultMode: 288}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOncePod], resources: {requests: {storage: 10Gi}}}
