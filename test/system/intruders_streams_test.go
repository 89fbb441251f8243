//go:build root

package system

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/transport"
)

// A report holds the fields of a node's self-description that its peers check.
type report struct {
	ID       string    `json:"id"`
	Instance string    `json:"instance"`
	Boot     string    `json:"boot_id"`
	Address  string    `json:"address"`
	Level    api.Level `json:"level"`
	Cluster  string    `json:"cluster_id"`
}

func (i *intruder) report() report {
	id := i.identity
	return report{id.ID, fmt.Sprintf("%016x%016x", id.Instance.Hi, id.Instance.Lo), i.boot, i.address, api.LevelLatest,
		fmt.Sprintf("%x", id.Cluster)}
}

// A refused carries the reason that a node rejects a peer.
type refused struct {
	Reason string `json:"reason"`
}

// stream opens a raft or forward stream and performs its handshake.
func (i *intruder) stream(at string, kind transport.Kind) string {
	c, err := i.dial(at, kind)
	if err != nil {
		return err.Error()
	}
	defer c.Close()
	why, err := i.announce(c)
	if err != nil {
		return err.Error()
	}
	return why.Reason
}

// control sends a probe, and a change to a nonexistent member. Both must be allowed or both denied.
func (i *intruder) control(at string) string {
	var told [2]string
	for k, kind := range []string{"probe", "change"} {
		c, err := i.dial(at, transport.KindControl)
		if err != nil {
			return err.Error()
		}
		_, why, err := i.ask(c, kind)
		c.Close()
		if err != nil {
			return err.Error()
		}
		told[k] = why.Reason
	}
	if strings.Contains(told[1], "no member is named") {
		told[1] = "" // the sender was accepted
	}
	if (told[0] == "") != (told[1] == "") {
		return fmt.Sprintf("to ask: %q, to change members: %q", told[0], told[1])
	}
	return told[1]
}

func (i *intruder) dial(at string, kind transport.Kind) (*transport.Conn, error) {
	var credentials *certs.Credentials
	if i.files.Given() {
		var err error
		if credentials, err = certs.OpenClient(nil, i.files); err != nil {
			return nil, err
		}
		defer credentials.Close()
	}
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	c, err := transport.Dial(ctx, transport.TCP{}, at, kind, i.identity,
		transport.NewKey([]byte(strings.TrimSpace(i.key))),
		credentials, nil)
	if err != nil {
		return nil, err
	}
	return c, c.SetDeadline(time.Now().Add(waitTimeout))
}

// announce performs the handshake of raft and forward streams: length-prefixed JSON each way.
func (i *intruder) announce(c *transport.Conn) (why refused, err error) {
	text, err := json.Marshal(i.report())
	if err != nil {
		return why, err
	}
	if _, err := c.Write(append([]byte{byte(len(text)), byte(len(text) >> 8)}, text...)); err != nil {
		return why, err
	}
	var size [2]byte
	if _, err := io.ReadFull(c, size[:]); err != nil {
		return why, err
	}
	answer := make([]byte, int(size[0])|int(size[1])<<8)
	if _, err := io.ReadFull(c, answer); err != nil {
		return why, err
	}
	return why, json.Unmarshal(answer, &why)
}

// ask sends a control stream's single request.
func (i *intruder) ask(c *transport.Conn, kind string) (from report, why refused, err error) {
	text, err := json.Marshal(map[string]any{
		"kind": kind, "from": i.report(), "step": map[string]string{"action": "demote", "id": "unknown"},
	})
	if err != nil {
		return from, why, err
	}
	if err := transport.NewFrameWriter(c).Write(1, text); err != nil {
		return from, why, err
	}
	_, answer, err := transport.NewFrameReader(c).Read()
	if err != nil {
		return from, why, err
	}
	var reply struct {
		From    report
		Refusal refused
	}
	err = json.Unmarshal(answer, &reply)
	return reply.From, reply.Refusal, err
}

// bootOf asks a node for its boot ID, as another member would.
func (i intruder) bootOf(t *testing.T, n *node, as certs.Files, who transport.Identity, address string) string {
	t.Helper()
	i.files, i.identity, i.address, i.boot = as, who, address, strings.Repeat("1", 32)
	c, err := i.dial(n.Address, transport.KindControl)
	require.NoError(t, err)
	defer c.Close()
	from, why, err := i.ask(c, "identify")
	if err != nil || why.Reason != "" || from.Boot == "" {
		t.Fatalf("got %+v %+v %v; want a boot ID", from, why, err)
	}
	return from.Boot
}

// gossip opens a packet stream, sends a ping, and waits until the packet is acknowledged.
func (i *intruder) gossip(at string) string {
	c, err := i.dial(at, transport.KindGossip)
	if err != nil {
		return err.Error()
	}
	defer c.Close()
	const ping = "\x00\x81\xa5SeqNo\x01"
	if _, err := c.Write(append([]byte{'P', byte(len(ping)), 0}, ping...)); err != nil {
		return err.Error()
	}
	if _, err := io.ReadFull(c, make([]byte, 1)); err != nil {
		return err.Error()
	}
	return ""
}
