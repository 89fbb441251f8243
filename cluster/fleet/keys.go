package fleet

import (
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/certs"
)

// isPrivate reports whether no other process can connect to the replica.
func (c *Config) isPrivate() bool { return c.Alone && len(c.Key) == 0 && len(c.OtherKeys) == 0 }

// keys returns the fleet's keys. A private replica gets a random one, so that other users of its
// host cannot connect. Their errors then say what to set.
func (c *Config) keys() certs.Fleet {
	if c.isPrivate() {
		return certs.Fleet{Name: c.Name, Key: pki.NewUnsharedKey()}
	}
	return certs.Fleet{Name: c.Name, Key: c.Key, OtherKeys: c.OtherKeys}
}
