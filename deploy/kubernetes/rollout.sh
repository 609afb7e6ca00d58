#!/bin/sh
# Replaces the pods that differ from the StatefulSet's template, and waits until all validators vote. It evicts them, so the
# disruption budget lets no validator stop while another is down. It may be interrupted and run again. Arguments go to kubectl.
#
#   deploy/kubernetes/rollout.sh --namespace witan
set -eu

# Without a budget, every eviction would succeed at once.
budget=$(kubectl "$@" get poddisruptionbudget witan -o 'jsonpath={.spec.maxUnavailable}')
if [ "$budget" != 1 ]; then
    echo "error: the PodDisruptionBudget witan must have maxUnavailable: 1" >&2
    exit 1
fi

reported=
pause() {
    [ "$1" = "$reported" ] || echo "waiting: $1"
    reported=$1
    sleep 2
}

set_fields='{.metadata.namespace} {.spec.replicas} {.metadata.generation} {.status.observedGeneration} {.status.updateRevision}'
pod_fields='{.metadata.name},{.metadata.uid},{.metadata.labels.controller-revision-hash}'
pod_fields=$pod_fields',{.status.conditions[?(@.type=="Ready")].status},{.metadata.deletionTimestamp}'

while :; do
    state=$(kubectl "$@" get statefulset witan -o "jsonpath=$set_fields")
    read -r namespace replicas generation observed target <<END
$state
END
    if [ "$generation" != "$observed" ]; then
        pause "Kubernetes has not processed the StatefulSet yet"
        continue
    fi

    pods=$(kubectl "$@" get pods --selector app=witan -o "jsonpath={range .items[*]}$pod_fields {end}")
    updated=0 down='' next='' next_uid=''
    for pod in $pods; do
        IFS=, read -r name uid revision ready deleted <<END
$pod
END
        case ${name#witan-} in *[!0-9]*) continue ;; esac
        if [ "$ready" != True ] || [ -n "$deleted" ]; then
            down="$down $name"
        elif [ "$revision" = "$target" ]; then
            updated=$((updated + 1))
        fi
        # A pod that is down goes first: the budget allows no other.
        if [ "$revision" != "$target" ] && [ -z "$deleted" ] && { [ -z "$next" ] || [ "$ready" != True ]; }; then
            next=$name next_uid=$uid
        fi
    done
    [ "$updated" -lt "$replicas" ] || break

    progress="$updated of $replicas updated${down:+; not voting:$down}"
    if [ -z "$next" ]; then
        pause "$progress"
        continue
    fi
    eviction='{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "'$next'"},
        "deleteOptions": {"preconditions": {"uid": "'$next_uid'"}}}'
    if answer=$(echo "$eviction" | kubectl "$@" create --raw "/api/v1/namespaces/$namespace/pods/$next/eviction" -f - 2>&1); then
        echo "replacing $next"
        continue
    fi
    case $answer in
        *TooManyRequests* | *Conflict* | *NotFound*) pause "$progress" ;;
        *) echo "$answer" >&2 && exit 1 ;;
    esac
done
echo "all $replicas validators are updated and vote"
