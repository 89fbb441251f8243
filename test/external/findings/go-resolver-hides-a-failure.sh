#!/usr/bin/env bash
# Go 1.26 with CoreDNS 1.8.4: a short name is "no such host" while the server for its search domain
# fails.
#
# CoreDNS responds with SERVFAIL for cluster.local, as a cache does whose upstream is down. Go's
# resolver continues with the bare name, which does not exist, and reports only that last error, with
# IsNotFound set. StrictErrors reports the failure.
#
# Why it matters: a headless Service without pods is "no such host" too. A replica that takes an
# outage for that concludes that it has no peers. lockd repeats such a lookup with StrictErrors.
#
# Observed: "strict=false: not found", "strict=true: failed".
#
# Needs Go 1.26, micromamba, iproute2 and user namespaces. Exits with 0 if the behavior reproduces.
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
micromamba create -y -q -p "$dir/env" -c conda-forge coredns=1.8.4 >/dev/null
cat >main.go <<'END'
package main

import (
	"context"
	"errors"
	"fmt"
	"net"
)

func main() {
	for _, strict := range []bool{false, true} {
		resolver := net.Resolver{PreferGo: true, StrictErrors: strict}
		_, err := resolver.LookupHost(context.Background(), "billing")
		result := "found"
		if dns, is := errors.AsType[*net.DNSError](err); is && dns.IsNotFound {
			result = "not found"
		} else if err != nil {
			result = "failed"
		}
		fmt.Printf("strict=%v: %s\n", strict, result)
	}
}
END
go build -o lookup main.go
cat >Corefile <<'END'
cluster.local {
	template ANY ANY {
		rcode SERVFAIL
	}
}
. {
	template ANY ANY {
		rcode NXDOMAIN
	}
}
END
printf '%s\n' 'nameserver 127.0.0.1' 'search default.svc.cluster.local' 'options ndots:5' >resolv.conf
unshare --map-root-user --mount --net bash -e <<'END' | tee said
ip link set lo up
mount --bind resolv.conf /etc/resolv.conf
env/bin/coredns >log 2>&1 &
trap 'kill $!' EXIT
until grep -qs CoreDNS- log; do kill -0 $!; sleep 0.2; done
./lookup
END
diff <(printf '%s\n' "strict=false: not found" "strict=true: failed") said || {
	echo "not reproduced"
	exit 1
}
