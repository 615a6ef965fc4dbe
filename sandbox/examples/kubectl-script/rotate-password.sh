#!/usr/bin/env bash
# Gives a Deployment a new password: a new Secret, new pods that read it, and the old Secret away when they run.
#
#   rotate-password.sh NAMESPACE DEPLOYMENT
#
# The Deployment's first container takes its environment from the Secret (envFrom). test_rotate_password.py beside this
# file shows how to test it.
set -euo pipefail
namespace=$1
deployment=$2
k() { kubectl --namespace "$namespace" "$@"; }

where=/spec/template/spec/containers/0/envFrom/0/secretRef/name
old=$(k get deployment "$deployment" -o jsonpath='{.spec.template.spec.containers[0].envFrom[0].secretRef.name}')
new="$deployment-$(date +%s)"

head -c 24 /dev/urandom | base64 | k create secret generic "$new" --from-file=PASSWORD=/dev/stdin
if ! k patch deployment "$deployment" --type=json -p "[{\"op\": \"replace\", \"path\": \"$where\", \"value\": \"$new\"}]"; then
  k delete secret "$new"
  echo "the Deployment was not changed: its password is still the one in $old" >&2
  exit 1
fi
k rollout status deployment "$deployment" --timeout=60s
k delete secret "$old"
