package diagnose

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/internal/expiry"
	"github.com/lockd-io/lockd/transport/internal/clientcerts"
)

// ClientCertificate is the name of the check for clients' certificates.
const ClientCertificate = "client-certificate"

// listedMax bounds the listed clients, and the hosts of each. When a CA expires, all are due.
const listedMax = 10

// ClientExpiry returns the earliest expiry of the certificates that clients use at the nodes that
// responded, or the zero time.
func (s *Survey) ClientExpiry() time.Time {
	if len(s.certificates) == 0 {
		return time.Time{}
	}
	return s.certificates[0].Until
}

// expiringClients returns one finding for each name, with its earliest expiry.
func expiringClients(s *Survey) (all []Finding) {
	var names []string
	hosts := make(map[string][]string)
	for _, c := range s.certificates {
		problem := clientcerts.Problem(&c, s.Time)
		if problem == "" || slices.Contains(hosts[c.Name], c.Host) {
			continue
		}
		if hosts[c.Name] == nil {
			names = append(names, c.Name)
			all = append(all, Finding{
				Problem: problem, Remedy: expiry.Remedy + "; nodes notice that when the client next connects",
			})
		}
		hosts[c.Name] = append(hosts[c.Name], c.Host)
	}
	for i, name := range names {
		all[i].Problem += "; it connects from " + abridge(hosts[name])
	}
	if len(all) > listedMax {
		all = all[:listedMax+1]
		all[listedMax].Problem = "more clients' certificates expire soon: " + abridge(names[listedMax:])
	}
	return all
}

func abridge(list []string) string {
	if len(list) <= listedMax {
		return strings.Join(list, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(list[:listedMax], ", "), len(list)-listedMax)
}
