#!/usr/bin/env bash
# A control plane on one host: etcd, and an API server with only the APIs that leases need.
set -eu
case $1 in
  start)
    if [[ ! -s $DATA/tokens ]]; then
      openssl ecparam -name prime256v1 -genkey -noout -out "$DATA/key"
      openssl req -x509 -key "$DATA/key" -subj /CN=test -out "$DATA/cert"
      echo test,test,1,system:masters >"$DATA/tokens"
    fi
    etcd/server.sh start &
    GOGC=400 kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address "$ADDRESS" \
      --tls-cert-file "$DATA/cert" --tls-private-key-file "$DATA/key" --token-auth-file "$DATA/tokens" \
      --service-account-key-file "$DATA/key" --service-account-signing-key-file "$DATA/key" \
      --service-account-issuer test --service-cluster-ip-range 10.0.0.0/24 --enable-priority-and-fairness=false \
      --runtime-config "api/all=false,api/v1=true$(printf ',%s.k8s.io/v1=true' coordination admissionregistration \
        apiextensions apiregistration discovery networking rbac.authorization scheduling storage node)" &
    wait -n ;;
  ready) curl -sfkm 2 -o /dev/null -H 'Authorization: Bearer test' https://127.0.0.1:6443/readyz ;;
esac
