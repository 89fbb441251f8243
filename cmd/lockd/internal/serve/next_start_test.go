package serve

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
)

// Each edit of a running node's files is judged as its next start would judge it.
func TestNextStart(t *testing.T) {
	const base = "node-id: n1\ndata-dir: data\nlisten: 127.0.0.1:7600\ncluster-key-file: key\n"
	replaced := func(old, now string) string { return strings.Replace(base, old, now, 1) }
	for _, c := range []struct{ file, text, want string }{
		{"lockd.yaml", base, "<nil>"},
		{"lockd.yaml", base + "log-level: debug\npolicy: good.yaml\naudit-log: audit.log", "<nil>"},
		{"lockd.yaml", base + "join: [nowhere]", "<nil>"}, // the command line overrides it
		{"lockd.yaml", base + "polcy: good.yaml", `fail: --config lockd.yaml:5: unknown key "polcy"`},
		{"lockd.yaml", base + "\tpolicy", "fail: --config lockd.yaml: yaml:"},
		{"lockd.yaml", base + "log-level: loud", "fail: --log-level"},
		{"lockd.yaml", base + "bootstrap-expect: 99", "fail: --bootstrap-expect 99"},
		{"lockd.yaml", base + "policy: bad.yaml", "fail: --policy: bad.yaml"},
		{"lockd.yaml", base + "tls-ca: a\ntls-cert: b\ntls-key: c", "fail: --tls-ca, --tls-cert, --tls-key: open "},
		{"lockd.yaml", base + "redis-password-file: missing", "redis-password-file: the Redis password was removed"},
		{"lockd.yaml", base + "policy:", "fail: --config lockd.yaml:5: policy has no value"},
		{"lockd.yaml", base + "audit-log: missing/audit.log", "fail: --audit-log"},
		{"lockd.yaml", base + "journal: good.yaml", "fail: --journal: good.yaml exists"},
		{"lockd.yaml", base + "pprof: 192.0.2.1:1", "fail: --pprof"},
		{"lockd.yaml", replaced("n1", "n2"), "use --node-id n2"},
		{"lockd.yaml", replaced(": data", ": other"), "use --data-dir other"},
		{"lockd.yaml", replaced("7600", "7700"), "needs --moved"},
		{"lockd.yaml", replaced("7600", "7700") + "moved: 127.0.0.1:7700", "<nil>"},
		{"lockd.yaml", base + "log-store: wal", "<nil>"},
		{"lockd.yaml", base + "log-store: bolt", `fail: --log-store "bolt": must be wal or boltdb`},
		{"lockd.yaml", base + "log-store: boltdb", "use --log-store boltdb, but the data directory has wal"},
		{"key", "", "fail: --cluster-key-file: key is empty"},
		{"key", "short", "fail: --cluster-key-file: 5 bytes"},
		{"key", "another key of enough bytes", "use another cluster key"},
	} {
		t.Chdir(t.TempDir())
		for name, text := range map[string]string{
			"lockd.yaml": base, "key": "a key of enough bytes", "good.yaml": "identities: []\n", "bad.yaml": "users: []\n",
		} {
			require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
		}
		running, flags := new(serveFlags), pflag.NewFlagSet("serve", pflag.ContinueOnError)
		running.add(flags)
		require.NoError(t, flags.Parse([]string{"--config=lockd.yaml", "--join=a:1,b:1"}))
		require.NoError(t, running.readConfig(flags))
		require.NoError(t, running.validate(new(serveFlags)))
		require.NoError(t, os.WriteFile(c.file, []byte(c.text), 0o600))
		if got := fmt.Sprint((&nextStart{running: running}).check()); !strings.Contains(got, c.want) {
			t.Errorf("%s with %q: %s; want %s", c.file, c.text, got, c.want)
		}
		if files, _ := os.ReadDir("."); len(files) != 4 {
			t.Errorf("%q: the check has created files: %v", c.text, files)
		}
	}
}
