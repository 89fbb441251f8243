package cluster

import (
	"bytes"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/cluster/plumbing/wiring"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/test/kit/bubble"
	"github.com/lockd-io/lockd/transport"
)

func testConfig() Config {
	return Config{ID: "n1", DataDir: "/data", Listen: "127.0.0.1:7600"}
}

func TestConfigReportsAllMistakes(t *testing.T) {
	c := Config{
		ID: "a b", Listen: "nowhere", Advertise: "0.0.0.0:1",
		Join:            []string{"10.0.0.1:7600", "10.0.0.1:0", "10.0.0.1", ":7600"},
		BootstrapExpect: 10, ClusterKey: []byte("short"), HeartbeatTimeout: time.Hour, SnapshotBytes: -1,
		SnapshotInterval: time.Millisecond, TrailingLogs: 1 << 20,
	}
	err := c.Validate()
	if err == nil {
		t.Fatal("accepted")
	}
	for _, field := range []string{
		"ID:", "DataDir:", "Listen \"nowhere\":", "Advertise \"0.0.0.0:1\":", "Join \"10.0.0.1:0\":", "Join \"10.0.0.1\":",
		"Join \":7600\":",
		"BootstrapExpect", "ClusterKey", "HeartbeatTimeout", "SnapshotBytes", "SnapshotInterval", "TrailingLogs",
	} {
		if !strings.Contains(err.Error(), field) {
			t.Errorf("does not mention %s\n%v", field, err)
		}
	}
	if strings.Contains(err.Error(), `"10.0.0.1:7600"`) {
		t.Errorf("mentions an address that is right\n%v", err)
	}
}

func TestConfigFields(t *testing.T) {
	key := bytes.Repeat([]byte{1}, clusterKeySizeMin)
	long := strings.Repeat("x", 256)
	for _, tc := range []struct {
		name   string
		change func(*Config)
		want   string // "" if the value is valid
	}{
		{"least", func(c *Config) {}, ""},
		{"port 0", func(c *Config) { c.Listen = "127.0.0.1:0" }, ""},
		{"localhost", func(c *Config) { c.Listen = "localhost:7600" }, ""},
		{"IPv6", func(c *Config) { c.Listen, c.Advertise = "[::1]:7600", "[::1]:7600" }, ""},
		{"all addresses", func(c *Config) { c.Listen, c.ClusterKey = ":7600", key }, "Advertise: required"},
		{"all addresses, advertised", func(c *Config) {
			c.Listen, c.Advertise, c.ClusterKey = ":7600", "n1.example:7600", key
		}, ""},
		{"off loopback without key", func(c *Config) { c.Listen = "10.0.0.1:7600" }, "ClusterKey: required"},
		{"advertised off loopback without key", func(c *Config) { c.Advertise = "n1.example:7600" }, "ClusterKey: required"},
		{"non-loopback", func(c *Config) { c.Listen, c.ClusterKey = "10.0.0.1:7600", key }, ""},
		{"no listen", func(c *Config) { c.Listen = "" }, "Listen: required"},
		{"no id", func(c *Config) { c.ID = "" }, "ID: required"},
		{"long id", func(c *Config) { c.ID = long }, "ID: 256 bytes"},
		{"id with umlaut", func(c *Config) { c.ID = "nö" }, "only letters"},
		{"id", func(c *Config) { c.ID = "A-z_0.9" }, ""},
		{"port name", func(c *Config) { c.Advertise = "127.0.0.1:http" }, "not a number"},
		{"long address", func(c *Config) { c.Join = []string{long + ":1"} }, "bytes, at most"},
		{"negative expect", func(c *Config) { c.BootstrapExpect = -1 }, "BootstrapExpect -1"},
		{"heartbeat", func(c *Config) { c.HeartbeatTimeout = heartbeatTimeoutMin }, ""},
		{"short heartbeat", func(c *Config) { c.HeartbeatTimeout = time.Millisecond }, "HeartbeatTimeout 1ms"},
		{"voters without peers", func(c *Config) { c.Voters = 3 }, "Join: required with Voters"},
		{"voters, alone", func(c *Config) { c.Voters, c.BootstrapAlone = 3, true }, ""},
		{"voters, alone with peers", func(c *Config) {
			c.Voters, c.BootstrapAlone, c.Join = 3, true, []string{"127.0.0.1:1"}
		}, "BootstrapAlone: cannot"},
		{"alone among three", func(c *Config) { c.BootstrapAlone, c.BootstrapExpect = true, 3 }, "BootstrapAlone"},
		{"voters", func(c *Config) { c.Voters, c.Zone, c.Join = 3, "a", []string{"127.0.0.1:1"} }, ""},
		{"even voters", func(c *Config) { c.Voters = 4 }, "Voters 4"},
		{"a zone without voters", func(c *Config) { c.Zone = "a" }, "Zone"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := testConfig()
			tc.change(&c)
			err := c.Validate()
			if tc.want == "" && err != nil {
				t.Fatalf("got %v; want no error", err)
			}
			if tc.want != "" && (err == nil || !strings.Contains(err.Error(), tc.want)) {
				t.Fatalf("%v, want %q", err, tc.want)
			}
		})
	}
}

func TestConfigDefaults(t *testing.T) {
	c := testConfig().withDefaults()
	if c.Logger == nil || c.HeartbeatTimeout != 700*time.Millisecond || c.SnapshotBytes != 64<<20 ||
		c.SnapshotInterval != 0 || c.TrailingLogs != 1024 {
		t.Fatalf("got %+v; want the defaults", c)
	}
	bound := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 4711}
	if got := c.advertised(bound); got != "127.0.0.1:4711" {
		t.Fatalf("got %v; want %v", got, "127.0.0.1:4711")
	}
	c.Advertise = "n1.example:7600"
	if got := c.advertised(bound); got != "n1.example:7600" {
		t.Fatalf("got %v; want %v", got, "n1.example:7600")
	}
}

func TestOverriddenFieldsAreRejected(t *testing.T) {
	port, err := transport.Listen("127.0.0.1:0", transport.Options{})
	require.NoError(t, err)
	defer port.Close()
	for _, c := range []struct {
		Config
		field string // "" if it is valid
	}{
		{Config{Credentials: new(certs.Credentials)}, "Credentials"},
		{Config{AwaitBackup: true}, "AwaitBackup"},
		{Config{Listen: "127.0.0.1:1"}, "Listen"},
		{Config{Listen: "127.0.0.2:0"}, "Listen"},
		{Config{Listen: ":0"}, "Listen"},
		{Config{Listen: "localhost:0"}, ""},
		{Config{Listen: port.Addr().String()}, ""},
	} {
		c.ID, c.DataDir, c.Wiring = "a", "data", wiring.Extras{Port: port}
		if err := c.Validate(); (err == nil) != (c.field == "") || err != nil && !strings.Contains(err.Error(), c.field) {
			t.Errorf("%s %s: got %v; want an error only about that field, if any", c.field, c.Listen, err)
		}
	}
}

func TestIneffectiveFieldsAreLogged(t *testing.T) { bubble.Test(t, testIneffectiveFieldsAreLogged) }

func testIneffectiveFieldsAreLogged(t *testing.T) {
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	t.Cleanup(func() { _ = log.Close() })
	logger := slog.New(slog.NewTextHandler(log, nil))
	w := newTestCluster(t, 1, func(c *Config) { c.Logger, c.Moved = logger, true })
	only := w.leader()
	w.kill(only)
	w.tune = func(c *Config) { c.Logger, c.AwaitBackup = logger, true }
	w.restart(only)
	for _, setting := range []string{"moved", "await-backup"} {
		w.until("a warning about "+setting, func() bool {
			text, _ := os.ReadFile(log.Name())
			return strings.Contains(string(text), setting+" has no effect")
		})
	}
}

// A directory keeps its locks for an offline backup and for a restart, but only with its own store.
//
//fault:other-log-store-accepted
func TestDirectoryKeepsItsLogStore(t *testing.T) {
	t.Parallel()
	for own, other := range map[LogStore]LogStore{LogStoreWAL: LogStoreBoltDB, LogStoreBoltDB: ""} {
		bubble.Run(t, string(own), func(t *testing.T) {
			w := newTestCluster(t, 1, func(c *Config) { c.LogStore = own })
			a := w.leader()
			p := w.open(a, 1000*testTimeout)
			require.NoError(t, a.raft.Snapshot().Error())
			granted := w.do(a, p.acquire("held", api.Forever))
			w.kill(a)

			dir := filepath.Join(w.dir, a.id)
			before := filesIn(t, dir)
			_, err := Open(Config{ID: a.id, DataDir: dir, Listen: "127.0.0.1:0", LogStore: other, Wiring: w.wiring})
			require.ErrorContains(t, err, "set log-store to "+string(own))
			require.NotErrorIs(t, err, failure.ErrDamaged)
			if filesIn(t, dir) != before {
				t.Error("the directory has changed")
			}

			state, damage := salvage(t, dir)
			require.NoError(t, damage)
			require.GreaterOrEqual(t, state.LastToken(), granted.Token)
			w.restart(a)
			w.want(w.leader(), p.release(granted.Grant), api.StatusOK)
		})
	}
}

func TestInvalidLogStore(t *testing.T) {
	c := Config{LogStore: "bolt"}
	require.ErrorContains(t, c.Validate(), `LogStore "bolt": must be wal or boltdb`)
	c = Config{LogStore: LogStoreBoltDB, Voters: 3}
	require.ErrorContains(t, c.Validate(), "LogStore: cannot be used with Voters")
}
