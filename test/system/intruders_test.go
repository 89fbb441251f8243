//go:build root

package system

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/test/kit/markdown"
	"github.com/lockd-io/lockd/transport"
)

// An intruder tries to get into a cluster with TLS. Most lack just one of a member's credentials.
type intruder struct {
	who      string
	files    certs.Files // without a CA, it uses plaintext
	key      string      // its cluster key
	identity transport.Identity
	address  string // its claimed address
	boot     string // its claimed boot ID
	// isMember means that it lacks nothing.
	isMember bool
	// client means that its certificate is also valid for clients.
	client bool
	// notClient means that client protocols do not apply to it.
	notClient bool
}

// A way is a protocol on which an intruder tries to get in.
type way struct {
	name      string
	ofClients bool // it is a client protocol
	onlyHints bool // nodes do not act on what it says, so getting in is harmless
	// try returns the error, or "" on success.
	try func(i *intruder, at string) (refusal string)
	// openSession is nil unless the protocol has sessions with a secret. It returns a function that
	// uses the session, like try.
	openSession func(owner *intruder, t *testing.T, at string) (use func(by *intruder) string)
}

var ways = []way{
	{name: "raft", try: func(i *intruder, at string) string { return i.stream(at, transport.KindRaft) }},
	{name: "forward", try: func(i *intruder, at string) string { return i.stream(at, transport.KindForward) }},
	{name: "control", try: (*intruder).control},
	{name: "gossip", onlyHints: true, try: (*intruder).gossip},
	{name: "gRPC", ofClients: true, try: (*intruder).grpc, openSession: (*intruder).openSession},
	{name: "HTTP", ofClients: true, try: (*intruder).http, openSession: (*intruder).openSessionHTTP},
	{name: "Redis", ofClients: true, try: (*intruder).redis},
	{name: "etcd", ofClients: true, try: (*intruder).etcd},
	{name: "etcd's JSON", ofClients: true, try: (*intruder).etcdJSON},
}

const (
	letIn         = "in"
	onlyHint      = "hint"
	doesNotApply  = "–"
	matrixPage    = "testdata/intruders.md"
	matrixHeading = "who comes"
)

// refusals maps an intruder's error to its word in the table. The page explains the words.
var refusals = []struct{ refusal, word string }{
	{"certificate required", "certificate"},
	{"bad certificate", "certificate"},
	{"unknown certificate authority", "authority"},
	{"peer requires TLS", "TLS"},
	{"needs TLS", "TLS"},
	{"the certificate is for node", "id"},
	{"the peer belongs to another cluster", "cluster"},
	{"different cluster key", "key"},
	{"finds another process at", "copy"},
	{"finds another node at", "copy"},
	{"or runs on a copy of its data directory", "copy"},
	{"does not know this client", "rights"},
	{"user name is empty", "rights"},
	{"NOAUTH", "rights"},
	{"wrong secret", "secret"},
}

// Every protocol rejects an intruder that lacks one of a member's or client's credentials, for that
// reason. A member with all of them gets in, which shows that no rejection is a test bug.
// testdata/intruders.md has the result.
func TestIntruders(t *testing.T) {
	t.Parallel()
	c := startSecureCluster(t)
	target, third := c.leader(), c.followers()[0] // only the leader changes members
	all := intrudersOf(t, c, target, third)
	cells := make([][]string, len(all)+1)
	// One way at a time: on a busy host, ninety handshakes together outlast the port's timeouts.
	var work sync.WaitGroup
	for r := range all {
		cells[r] = make([]string, len(ways))
		work.Go(func() {
			for k := range ways {
				cells[r][k] = all[r].cell(t, &ways[k], target.Address)
			}
		})
	}
	cells[len(all)] = stolenSession(t, c, target.Address)
	work.Wait()

	table := "| " + matrixHeading + " |"
	for _, w := range ways {
		table += " " + w.name + " |"
	}
	table += "\n|---|" + strings.Repeat("---|", len(ways)) + "\n"
	for r, row := range cells {
		who := "another identity with the number and the secret of a session"
		if r < len(all) {
			who = all[r].who
		}
		table += "| " + who + " | " + strings.Join(row, " | ") + " |\n"
	}
	markdown.Read(t, matrixPage).Table(matrixHeading).Check(table, *rewrite)
	s := statusOf(t, c.endpoints(), clientArgs(c.client)...)
	if len(s.Nodes) != 3 {
		t.Errorf("got the members %v; want 3", s.Nodes)
	}
}

// intrudersOf returns all intruders for the target. They claim to be the third node.
func intrudersOf(t *testing.T, c *secureCluster, target, third *node) []intruder {
	t.Helper()
	foreign := c.issueClient(t, newCA(t), pki.Days(1))
	foreign.CA = c.client.CA // so that the nodes reject it, not the reverse
	fourth := c.issueNode(t, c.authority, "n4", pki.Days(1))
	member := intruder{
		who: "a member, with all that it has", files: c.files[third.ID], key: clusterKey,
		identity: identityIn(t, third.DataDir()), address: third.Address, isMember: true, client: true,
	}
	member.boot = member.bootOf(t, third, c.files[target.ID], identityIn(t, target.DataDir()), target.Address)
	with := func(who string, change func(*intruder)) intruder {
		i := member
		i.who, i.isMember = who, false
		change(&i)
		return i
	}
	return []intruder{
		member,
		with("no certificate", func(i *intruder) { i.files, i.client = certs.Files{CA: i.files.CA}, false }),
		with("the certificate of a client", func(i *intruder) { i.files = c.client }),
		with("the certificate of another node", func(i *intruder) { i.files = fourth }),
		with("a certificate of another authority", func(i *intruder) { i.files, i.client = foreign, false }),
		with("a node of another cluster, with the same authority and key", func(i *intruder) {
			i.files, i.identity = fourth, transport.Identity{ID: "n4", Cluster: [16]byte{1}, Instance: api.Nonce{Hi: 1}}
		}),
		with("a copy of a member's disk, elsewhere", func(i *intruder) {
			i.address, i.boot, i.notClient = "127.0.0.1:1", strings.Repeat("1", 32), true
		}),
		with("a member whose disk was wiped", func(i *intruder) {
			i.identity.Instance, i.notClient = api.Nonce{Hi: 1}, true
		}),
		with("another cluster key", func(i *intruder) { i.key, i.notClient = "another key of enough bytes 0123", true }),
		with("plain text", func(i *intruder) { i.files, i.client = certs.Files{}, false }),
	}
}

// cell tries a way and returns the word for the outcome.
func (i *intruder) cell(t *testing.T, w *way, at string) string {
	if w.ofClients && i.notClient {
		return doesNotApply
	}
	refusal := w.try(i, at)
	switch {
	case refusal == "" && w.onlyHints:
		return onlyHint
	case refusal == "" && (i.isMember || w.ofClients && i.client):
		return letIn
	case refusal == "":
		t.Errorf("%s gets in by %s", i.who, w.name)
		return letIn
	}
	word := wordFor(refusal)
	if word == refusal {
		t.Errorf("%s, by %s: got %s; want a refusal that the table knows", i.who, w.name, refusal)
	}
	return word
}

// wordFor returns the word for an intruder's error, or the whole error if there is none.
func wordFor(refusal string) string {
	for _, r := range refusals {
		if strings.Contains(refusal, r.refusal) {
			return r.word
		}
	}
	return refusal
}

// stolenSession has another client use a session whose ID and secret it knows.
func stolenSession(t *testing.T, c *secureCluster, at string) []string {
	t.Helper()
	p, err := c.authority.Client("thief", pki.Days(1))
	owner, thief := intruder{who: "the owner", files: c.client},
		intruder{who: "the thief", files: savePair(t, c.authority, p, err)}
	cells := make([]string, len(ways))
	for k, w := range ways {
		if w.openSession == nil {
			cells[k] = doesNotApply
			continue
		}
		steal := w.openSession(&owner, t, at)
		cells[k] = wordFor(steal(&thief))
		if cells[k] != "secret" {
			t.Errorf("the thief of a session, by %s: got %s; want secret", w.name, cells[k])
		}
		if refusal := steal(&owner); refusal != "" {
			t.Errorf("the owner of a session, by %s: got %s; want success", w.name, refusal)
		}
	}
	return cells
}

// identityIn reads a node's identity from its data directory.
func identityIn(t *testing.T, dir string) (id transport.Identity) {
	t.Helper()
	var file struct{ Identity report }
	require.NoError(t, json.Unmarshal([]byte(readFile(t, filepath.Join(dir, "identity.json"))), &file))
	saved := file.Identity
	id.ID = saved.ID
	_, err := fmt.Sscanf(saved.Instance, "%16x%16x", &id.Instance.Hi, &id.Instance.Lo)
	require.NoError(t, err)
	var cluster []byte
	if _, err := fmt.Sscanf(saved.Cluster, "%x", &cluster); err != nil || copy(id.Cluster[:], cluster) != len(id.Cluster) {
		t.Fatalf("cluster %q: %v", saved.Cluster, err)
	}
	return id
}
