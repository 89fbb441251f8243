package clientcerts

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	day  = 24 * time.Hour
	year = 365 * day
)

func issue(name string, lifetime, left time.Duration) []*x509.Certificate {
	until := time.Now().Add(left)
	return []*x509.Certificate{{Subject: pkix.Name{CommonName: name}, NotBefore: until.Add(-lifetime), NotAfter: until}}
}

// visit connects for a second.
func (t *Table) visit(host string, chain []*x509.Certificate) {
	var c Conn
	t.Accepted(&c, host, chain)
	time.Sleep(time.Second)
	t.Closed(&c)
}

// A pair is two nodes, in virtual time.
type pair struct {
	*testing.T
	n1, n2 Table
}

func withPair(t *testing.T, f func(*pair)) { synctest.Test(t, func(t *testing.T) { f(&pair{T: t}) }) }

// after waits, and checks which hosts are reported.
func (p *pair) after(d time.Duration, want ...string) {
	p.Helper()
	time.Sleep(d)
	var got []string
	for _, c := range InUse(append(p.n1.List(), p.n2.List()...), time.Now()) {
		if Problem(&c, time.Now()) != "" {
			got = append(got, c.Host)
		} else if c.Until.Before(time.Now()) {
			p.Errorf("the metric would show an expiry that is no problem: %+v", c)
		}
	}
	if !slices.Equal(got, want) {
		p.Errorf("reported %q, want %q", got, want)
	}
}

func TestDailyJobRenewsAtAnotherNode(t *testing.T) {
	withPair(t, func(p *pair) {
		old := issue("jobs", year, 30*day+time.Hour)
		p.n1.visit("a", old)
		p.after(day)
		for range 20 {
			p.n1.visit("a", old)
			p.after(day, "a")
		}
		p.n2.visit("a", issue("jobs", 3*day, 3*day)) // it even expires earlier
		p.after(0)
	})
}

func TestRetiredClientIsForgotten(t *testing.T) {
	withPair(t, func(p *pair) {
		p.n1.visit("a", issue("jobs", year, 5*day))
		var evicted Conn
		p.n1.Closed(&evicted)
		p.n1.Accepted(&evicted, "b", issue("other", year, year))
		p.after(7*day+time.Hour, "a")
		p.after(day)
		require.Empty(p, p.n1.records, "records remain")
	})
}

func TestOneHostOfTwoRenews(t *testing.T) {
	for _, other := range []string{"b", "a"} { // or both are behind one proxy
		withPair(t, func(p *pair) {
			old, renewed := issue("jobs", year, 20*day), issue("jobs", year, year)
			p.n1.visit("a", old)
			p.n1.visit("a", renewed)
			for range 3 {
				p.n1.visit(other, old)
				p.n1.visit("a", renewed)
				p.n2.visit("a", renewed)
				p.after(day, other)
			}
			p.after(3 * time.Hour) // it has moved
		})
	}
}

func TestLongConnection(t *testing.T) {
	withPair(t, func(p *pair) {
		p.n1.Accepted(new(Conn), "a", issue("app", year, year))
		for range 2 {
			p.after(334 * day)
			p.after(2*day, "a")
			p.n1.visit("a", issue("app", year, year))
		}
	})
}

func TestPodsRenewOnTime(t *testing.T) {
	withPair(t, func(p *pair) {
		p.n1.visit("a", issue("app", 90*day, 30*day-2*time.Minute))
		p.n2.visit("b", issue("app", 90*day, 90*day))
		p.after(3 * time.Minute)
	})
}

func TestShortLivedCertificates(t *testing.T) {
	withPair(t, func(p *pair) {
		p.n1.Accepted(new(Conn), "a", issue("app", day, day))
		p.n1.visit("b", issue("jobs", day, 9*time.Hour))
		for range 48 {
			p.after(time.Hour)
		}
		p.n1.visit("b", issue("jobs", day, 7*time.Hour)) // its renewal has failed
		p.after(time.Hour, "b")
	})
}

func TestTableIsBounded(t *testing.T) {
	withPair(t, func(p *pair) {
		p.n1.Accepted(new(Conn), "a", issue("app", year, 100*day))
		p.n2.Accepted(new(Conn), "b", issue("jobs", year, 101*day))
		name := strings.Repeat("<", 1000) // JSON escapes it
		for i := range 2 * clientsMax {
			p.n1.visit(fmt.Sprintf("%39d", i), issue(name, year, 50*day))
			p.n1.visit(fmt.Sprintf("%39d", i), issue(name, year, 40*day))
			p.n2.visit("c", issue(fmt.Sprint(i), year, year))
		}
		require.Len(p, p.n1.records, clientsMax, "wrong size")
		require.Len(p, p.n2.records, clientsMax, "wrong size")
		report, err := json.Marshal(p.n1.List())
		require.NoError(p, err)
		require.Less(p, len(report), 900<<10, "the report might exceed transport.FrameSizeMax")
		p.after(80*day, "a", "b")
	})
}

func TestRejectionsAreLoggedRarely(t *testing.T) {
	withPair(t, func(p *pair) {
		expired := issue("jobs", year, -day)
		for hosts, want := range map[int]int{1: 1, 3: 3, 500: logsMax} {
			logged := 0
			for i := range 1000 {
				if p.n1.Rejected(fmt.Sprint(i%hosts), expired) != "" {
					logged++
				}
			}
			require.Equal(p, want, logged, fmt.Sprint(logged, " lines for ", hosts, " hosts"))
			time.Sleep(logInterval)
		}
	})
}
