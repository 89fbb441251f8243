package scenarios

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
)

// A session's secret is enough to release its locks. It must not appear in any response, error or
// log, and disks must store only its hash.
func TestSecretsAreNotExposed(t *testing.T) {
	logs := new(kit.LogBuffer)
	s := newScenario(t, func(c *cluster.Config) {
		c.SnapshotBytes, c.TrailingLogs = 4<<10, 1
		c.Logger = slog.New(slog.NewTextHandler(logs, &slog.HandlerOptions{Level: slog.LevelDebug}))
	})
	holder, waiter := s.newClient(s.nodes[0], waitTimeout), s.newClient(s.nodes[1], waitTimeout)
	g := holder.try(s.nodes[0], "x")
	waiter.wait(s.nodes[1], "x")
	secrets := []api.Secret{holder.secret, waiter.secret}
	shown := new(bytes.Buffer)
	show := func(what any, err error) {
		t.Helper()
		if err != nil {
			t.Error(err)
			return
		}
		text, err := json.Marshal(what)
		require.NoError(t, err)
		fmt.Fprintf(shown, "%s %+v\n", text, what)
	}
	kit.WaitFor(s.t, "snapshots", func() bool {
		s.send(s.nodes[0], holder.numbered(api.Command{Op: api.OpRelease, Grant: 1 << 40}))
		for _, n := range s.nodes {
			if n.Admin().Metrics().SnapshotsTaken == 0 {
				return false
			}
		}
		return true
	})
	for _, n := range s.nodes {
		show(n.Serving().Inspect(s.ctx, backend.Query{Name: "x"}))
		show(n.Admin().Status(s.ctx))
	}
	denied := backend.Attachment{Session: holder.id, Secret: waiter.secret}
	_, err := s.nodes[2].Serving().Attach(s.ctx, denied)
	show(fmt.Sprint(err), nil)
	show(holder.release(s.nodes[0], "x", g.Grant), nil)
	for _, n := range s.nodes {
		s.close(n)
	}
	checkAbsent(t, "in a log", []byte(logs.String()), secrets)
	checkAbsent(t, "in a response", shown.Bytes(), secrets)
	hashed := 0
	for _, n := range s.nodes {
		err := filepath.WalkDir(n.cfg.DataDir, func(path string, d fs.DirEntry, err error) error {
			if err != nil || !d.Type().IsRegular() {
				return err
			}
			b, err := os.ReadFile(path)
			checkAbsent(t, "in "+d.Name(), b, secrets)
			if hash := sha256.Sum256(holder.secret[:]); bytes.Contains(b, hash[:]) {
				hashed++
			}
			return err
		})
		assert.NoError(t, err)
	}
	if hashed < 2*len(s.nodes) { // in each log and each snapshot
		t.Errorf("the hash is in %d files: the search does not find what is there", hashed)
	}
}

// checkAbsent searches text for the secrets, raw and in common encodings.
func checkAbsent(t *testing.T, where string, text []byte, secrets []api.Secret) {
	t.Helper()
	for _, secret := range secrets {
		for _, form := range []string{
			string(secret[:]), hex.EncodeToString(secret[:]), fmt.Sprintf("%X", secret[:]), fmt.Sprint([32]byte(secret)),
			base64.StdEncoding.EncodeToString(secret[:]), base64.RawURLEncoding.EncodeToString(secret[:]),
		} {
			if bytes.Contains(text, []byte(form)) {
				t.Errorf("a secret is %s", where)
			}
		}
	}
}
