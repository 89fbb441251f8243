package access

import (
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
)

// sample is a policy that uses every feature.
var sample = `identities:
  - name: app
    certificates: [app.example]
    auth-tokens: [` + HashAuthToken("old") + `, ` + HashAuthToken("new") + `]
    rules:
      - {prefix: app/, rights: [acquire]}
      - {prefix: app/, rights: [release]}
      - {prefix: logs, rights: [read]}
  - name: ops
    auth-tokens: [` + HashAuthToken("ops") + `]
    rules: [{prefix: "", rights: [read, admin]}]
anyone:
  - {prefix: public/, rights: [read]}
`

// An identity has its own rights plus the rights for anyone, on names and on ranges that one rule
// covers.
func TestPolicy(t *testing.T) {
	p, err := Parse([]byte(sample))
	require.NoError(t, err)
	app, ops := p.certificates["app.example"], p.authTokens[sha256.Sum256([]byte("ops"))]
	for _, c := range []struct {
		who    *Identity
		rights Rights
		name   string
		may    bool
	}{
		{app, Acquire, "app/x", true}, {app, Read, "app/x", true}, {app, Acquire | Release, "app/x", true},
		{app, Admin, "app/x", false}, {app, Backup, "", false}, {ops, Backup, "", true},
		{app, Acquire, "app", true}, {app, Acquire, "ap", false}, {app, Acquire, "apple", false}, {app, Acquire, "", false},
		{app, Read, "logs", true}, {app, Read, "logs2", true}, {app, Acquire, "logs", false}, {app, Read, "log", false},
		{app, Read, "public/x", true}, {app, Acquire, "public/x", false}, {p.anyone, Read, "public/x", true},
		{p.anyone, Read, "app/x", false},
		{app, Acquire | Read, "logs", false}, {ops, Read | Release, "anything", false}, // only some of the rights
		{ops, Read, "anything", true}, {ops, Acquire, "anything", false}, {ops, Admin, "", true}, {ops, Read, "", true},
	} {
		if got := c.who.May(c.rights, c.name); got != c.may {
			t.Errorf("%q may %v %q: %t", c.who.Name, c.rights, c.name, got)
		}
	}
	for _, c := range []struct {
		who      *Identity
		from, to string
		may      bool
	}{
		{app, "app/", "app0", true}, {app, "app/x/", "app/x0", true}, {app, "app/", "app1", false},
		{app, "app/", afterAll, false},
		{app, "app", "app0", false}, {app, "", "app0", false}, {app, "logs", "logt", true}, {app, "logs", "logu", false},
		{ops, "", afterAll, true}, {ops, "a", "b", true}, {p.anyone, "", afterAll, false},
	} {
		if got := c.who.MayAll(Read, c.from, c.to); got != c.may {
			t.Errorf("%q may read from %q to %q: %t", c.who.Name, c.from, c.to, got)
		}
	}
	if app.MayAll(Acquire|Read, "logs", "logt") || !app.MayAll(Acquire|Release, "app/", "app0") {
		t.Error("a range needs all the rights, from any rules that cover it")
	}
	if got := after("a\xff"); got != "b" {
		t.Errorf("after a, ff: %q", got)
	}
}

// Each problem is reported with its line number, and auth tokens are never echoed.
func TestParseErrors(t *testing.T) {
	hash := HashAuthToken("t")
	one := func(text string) string {
		return "identities:\n  - name: a\n    auth-tokens: [" + hash + "]\n    " + text + "\n"
	}
	for _, c := range []struct{ text, want string }{
		{"", "missing final newline"},
		{"identities: []", "missing final newline"},
		{"\n", "the file has no content"},
		{"# nothing\n", "the file has no content"},
		{"identities:\n", "the identities list is missing"},
		{"anyone: []\n", "the identities list is missing"},
		{"identities: []\nmore: 1\n", `line 2: unknown key "more"`},
		{"identities: []\n---\nidentities: []\n", "a single YAML document"},
		{"identities: []\nidentities: []\n", `line 2: mapping key "identities" already defined at line 1`},
		{"identities: [x]\n", "line 1: expected a list, or fields"},
		{"identities:\n  - auth-tokens: [" + hash + "]\n", "line 2: an identity needs a name"},
		{"identities:\n  - name: a\n", `line 2: "a" has neither certificates nor auth tokens`},
		{one("") + "  - name: a\n    certificates: [a]\n", `line 5: duplicate identity name "a"`},
		{one("") + "  - name: b\n    auth-tokens: [" + hash + "]\n", `line 6: this auth token already belongs to "a"`},
		{one("certificates: [c, c]"), `line 4: the certificate "c" already belongs to "a"`},
		{"identities:\n  - name: a\n    auth-tokens: [lockd_SECRET]\n",
			"line 3: an auth token must be given as its SHA-256, 64 hexadecimal digits"},
		{one("rules: [{rights: [read]}]"), "line 4: a rule needs a prefix"},
		{one("rules: [{prefix: , rights: [read]}]"), "line 4: a rule needs a prefix"},
		{one(`rules: [{prefix: ""}]`), "line 4: a rule needs rights"},
		{one(`rules: [{prefix: "", rights: [write]}]`), `line 4: unknown right "write"`},
		{one(`rules: [{prefix: x, rights: [admin]}]`), "line 4: admin does not apply to names"},
		{one(`rules: [{prefix: x, rights: [backup]}]`), "line 4: a backup contains all names"},
		{one("rules: &r [*r]"), "line 4: expected a list"},
		{"identities:\n  - name: a\n    auth-tokens: lockd_SECRET\n", "line 3: expected a list"},
		{"identities:\n  - name: a\n    auth-tokens: {lockd_SECRET: 1}\n", "line 3: expected a list"},
		{"identities:\n  - name: a\n    auth-tokens: [[lockd_SECRET]]\n", "line 3: expected a string"},
		{"identities: [\n", "yaml"},
	} {
		_, err := Parse([]byte(c.text))
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("%q:\n%v\nwant %s", c.text, err, c.want)
		}
	}
	if _, err := Parse([]byte("anyone: []\n")); err == nil || strings.Contains(err.Error(), "line") {
		t.Errorf("a problem without a line: %v", err)
	}
}

// A policy may reach each limit, but not exceed it.
func TestPolicyLimits(t *testing.T) {
	identity := func(name string, rules int) string {
		return "identities:\n  - name: " + name + "\n    certificates: [c]\n    rules:\n" +
			strings.Repeat("      - {prefix: x, rights: [read]}\n", rules)
	}
	for _, c := range []struct {
		limit int
		text  func(n int) string
		want  string
	}{
		{rulesMax, func(n int) string { return identity("a", n) }, "at most 256"},
		{api.IdentitySizeMax, func(n int) string { return identity(strings.Repeat("a", n), 1) }, "is limited to"},
		{policySizeMax, func(n int) string { return strings.Repeat("#", n) }, "exceeds"},
	} {
		for _, n := range []int{c.limit, c.limit + 1} {
			_, err := Parse([]byte(c.text(n)))
			if got := err != nil && strings.Contains(err.Error(), c.want); got != (n > c.limit) {
				t.Errorf("%d, with a limit of %d: %v", n, c.limit, err)
			}
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(sample))
	f.Fuzz(func(t *testing.T, text []byte) {
		p, err := Parse(text)
		if err == nil && p.anyone == nil {
			t.Error("a policy without rules for those who are not known")
		}
	})
}

// A fakeConn is an encrypted connection.
type fakeConn struct{ certificate *x509.Certificate }

func (fakeConn) Secure() bool                         { return true }
func (c fakeConn) PeerCertificate() *x509.Certificate { return c.certificate }

// The connection and auth token determine a client's identity, with and without a policy.
func TestCallers(t *testing.T) {
	app := fakeConn{&x509.Certificate{Subject: pkix.Name{CommonName: "some"}, DNSNames: []string{"app.example"}}}
	none, some := openAuthorizer(t, ""), openAuthorizer(t, sample)
	for _, c := range []struct {
		what     string
		who      *Caller
		identity string
		acquires string // the result for app/x
	}{
		{"no policy, in clear", none.Caller("", nil, nil), "", ""},
		{"no policy, an auth token", none.Caller("", nil, nil).With("x"), "", ""},
		{"no policy, TLS without certificate", none.Caller("", nil, fakeConn{}), "", "does not know this client"},
		{"no policy, TLS with a certificate", none.Caller("", nil, app), "some", ""},
		{"anonymous", some.Caller("", nil, nil), "", "does not know this client"},
		{"a certificate", some.Caller("", nil, app), "app", ""},
		{"an unknown certificate", some.Caller("", nil, fakeConn{&x509.Certificate{}}), "", "does not know this client"},
		{"an auth token", some.Caller("", nil, nil).With("old"), "app", ""},
		{"the next auth token", some.Caller("", nil, nil).With("new"), "app", ""},
		{"an auth token counts more than a certificate", some.Caller("", nil, app).With("ops"), "ops",
			`ops needs the right to acquire "app/x"`},
		{"so does a wrong one", some.Caller("", nil, app).With("x"), "", "auth token is not in the node"},
	} {
		command := api.Command{Op: api.OpAcquire, Specs: []api.LockSpec{{Name: "app/y"}, {Name: "app/x"}}}
		for _, err := range []error{c.who.Check("POST /v1/locks/{name}/acquire", "app/x"), c.who.CheckCommand(&command)} {
			if c.who.Identity() != c.identity || (err == nil) != (c.acquires == "") ||
				err != nil && !strings.Contains(strings.ReplaceAll(err.Error(), "app/y", "app/x"), c.acquires) {
				t.Errorf("%s: got %q, %v; want the identity %q, and the error %q",
					c.what, c.who.Identity(), err, c.identity, c.acquires)
			}
		}
	}
	// An acquire of several names needs the right to each of them.
	for _, names := range [][2]string{{"app/x", "other"}, {"other", "app/x"}} {
		command := api.Command{Op: api.OpAcquire, Specs: []api.LockSpec{{Name: names[0]}, {Name: names[1]}}}
		if err := some.Caller("", nil, app).CheckCommand(&command); err == nil || !strings.Contains(err.Error(), `"other"`) {
			t.Errorf("%q together: %v", names, err)
		}
	}
	secret := api.Secret{1}
	a, b, c := some.Caller("", nil, nil).With("old").Secret(secret), some.Caller("", nil, nil).With("new").Secret(secret),
		some.Caller("", nil, nil).With("ops").Secret(secret)
	if a != b || a == c || a == secret || some.Caller("", nil, nil).Secret(secret) != secret {
		t.Error("a session does not belong to the identity")
	}
	// An attacker with a stolen secret can compute a.
	if some.Caller("", nil, nil).Secret(a) == a {
		t.Error("a client that is not known can use the session of one that is")
	}
}

// The backup right allows one action that needs a particular right.
func TestBackupRight(t *testing.T) {
	saver := Identity{rules: []rule{{rights: parseRight("backup")}}}
	for _, need := range Needs() {
		want := need.Rights == 0 || need.Action == "POST /v1/backup"
		if _, got := saver.allows(&need, nil); got != want {
			t.Errorf("%s is allowed: %t", need.Action, got)
		}
	}
}

// The acquire right implies the script right unless one of the identity's rules says no-script.
// That also overrides the rules for anyone.
func TestScripts(t *testing.T) {
	p, err := Parse([]byte(`
identities:
  - {name: client, certificates: [client], rules: [{prefix: a, rights: [acquire]}]}
  - {name: refused, certificates: [refused], rules: [{prefix: a, rights: [acquire]}, {prefix: b, rights: [acquire, no-script]}]}
  - {name: reader, certificates: [reader], rules: [{prefix: a, rights: [read]}]}
  - {name: added, certificates: [added], rules: [{prefix: a, rights: [read, script]}]}
  - {name: only, certificates: [only], rules: [{prefix: "", rights: [no-script]}]}
anyone: [{prefix: public, rights: [acquire]}]
`))
	require.NoError(t, err)
	for name, want := range map[string]bool{
		"client": true, "refused": false, "reader": true, "added": true, "only": false,
	} {
		i := p.certificates[name]
		if i.maySomewhere(Script) != want || !i.May(Acquire, "public") {
			t.Errorf("%s may run scripts: %t", name, !want)
		}
	}
	if !p.anyone.maySomewhere(Script) {
		t.Error("an identity has taken the right from anyone")
	}
}
