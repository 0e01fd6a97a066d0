# Three nodes of Conclave that form one cluster by themselves. These are the default objects of the chart in deploy/helm;
# deploy/helm/check holds the two equal.
#
# Set the domain and the name of the image below. Then, in the root of the repository, build and push the image, make the two
# secrets, and apply everything:
#
#   docker build -f deploy/Dockerfile -t registry.example.org/conclave:0.23.0 . && docker push registry.example.org/conclave:0.23.0
#   openssl rand -hex 32 > secret && kubectl create secret generic conclave-cluster --from-file=secret
#   kubectl create secret tls conclave-tls --cert=fullchain.pem --key=key.pem
#   kubectl apply -k deploy/kubernetes
#
# The certificate is for the domain and for conference.DOMAIN. cert-manager can make the secret conclave-tls, and renew it.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [services.yaml, statefulset.yaml, disruption.yaml, network.yaml]
images:
  - {name: conclave, newName: registry.example.org/conclave, newTag: "0.23.0"}
configMapGenerator:
  # Any setting of `conclave serve --help` can stand here, as CONCLAVE_ and its name in capitals. A change restarts the pods, one
  # after the other.
  - name: conclave
    literals:
      - CONCLAVE_DOMAIN=example.org
      # New rooms stay when their last occupant leaves.
      - CONCLAVE_ROOM_DEFAULTS=persistentroom=1
      # For a new cluster: 6 of the volume's 10 GiB. Above that, nodes delete the oldest messages.
      # - CONCLAVE_ARCHIVE_BYTES_MAX=6442450944
