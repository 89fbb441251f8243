// Package member defines the IDs and addresses of members, and the IDs of clusters and data
// directories. A [Table] reads the current members from Raft.
package member

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport"
)

// A Ref identifies a node together with its data directory. To Raft, each data directory is a
// separate server, named ID/INSTANCE. A vote or an acknowledgment belongs to the disk that recorded
// it, and a node that returns with an empty disk has forgotten its promises. It is therefore a new
// server that must be added to the cluster, even if it has the same ID.
type Ref struct {
	ID       string   `json:"id"`
	Instance Instance `json:"instance"`
}

// RefOf returns the Ref of a peer that a handshake has authenticated.
func RefOf(peer transport.Identity) Ref { return Ref{peer.ID, Instance(peer.Instance)} }

// Server returns the node's Raft server ID.
func (r Ref) Server() raft.ServerID { return raft.ServerID(r.String()) }

func (r Ref) String() string { return r.ID + "/" + r.Instance.String() }

// ParseRef is the inverse of String. Malformed input yields the zero Ref, which matches no member.
func ParseRef(text string) (r Ref) {
	id, instance, _ := strings.Cut(text, "/")
	if r.Instance.UnmarshalText([]byte(instance)) != nil {
		return Ref{}
	}
	r.ID = id
	return r
}

// A ServerAddress locates a member. Raft uses its string form as the server's address:
//
//	ID/INSTANCE@HOST:PORT      a member that has never moved
//	ID/INSTANCE+N@HOST:PORT    a member after its Nth move
//
// Because it includes the Ref, two servers never have the same ServerAddress, even if one takes
// over the other's HOST:PORT. This matters because Raft records its vote, and pools connections, by
// address. With plain addresses, a vote for the previous member at an address would also count for
// the current one, and one node's responses could count as another's. IDs never contain '/', '@' or
// '+'.
type ServerAddress struct {
	Ref
	Move    uint64
	Address string
}

// Matches reports whether a response from who, such as a vote or an acknowledgment, counts as this
// member's.
func (p ServerAddress) Matches(who Ref) bool { return p.Ref == who }

// Raft returns the member's Raft address.
func (p ServerAddress) Raft() raft.ServerAddress {
	if p.Move == 0 {
		return raft.ServerAddress(p.Ref.String() + "@" + p.Address)
	}
	return raft.ServerAddress(fmt.Sprintf("%s+%d@%s", p.Ref, p.Move, p.Address))
}

// ParseServerAddress is the inverse of Raft. Malformed input yields the zero value.
func ParseServerAddress(a raft.ServerAddress) ServerAddress {
	who, address, found := strings.Cut(string(a), "@")
	ref, number, moved := strings.Cut(who, "+")
	p := ServerAddress{Ref: ParseRef(ref), Address: address}
	if moved {
		var err error
		if p.Move, err = strconv.ParseUint(number, 10, 64); err != nil {
			return ServerAddress{}
		}
	}
	if !found || p.Ref == (Ref{}) || moved == (p.Move == 0) {
		return ServerAddress{}
	}
	return p
}

// Max is the maximum number of members. It is far more than is useful, since every member receives
// every entry.
const Max = 64

// A Member is one server in a cluster.
type Member struct {
	ServerAddress
	Voter bool
}

// Members returns the members of a Raft configuration.
func Members(c raft.Configuration) []Member {
	all := make([]Member, 0, len(c.Servers))
	for _, s := range c.Servers {
		all = append(all, Member{ParseServerAddress(s.Address), s.Suffrage == raft.Voter})
	}
	return all
}

// A ClusterID is a random number chosen by the bootstrap node. Zero means that a node has not
// joined a cluster.
type ClusterID [16]byte

// NewClusterID returns an ID that begins with the time, so that older clusters sort first. A wrong
// clock only changes which of two clusters yields to the other.
func NewClusterID(now time.Time) (id ClusterID) {
	binary.BigEndian.PutUint32(id[:], uint32(now.Unix()))
	rand.Read(id[4:]) // never fails
	return id
}

// Created returns the time in the ID, in whole seconds.
func (c ClusterID) Created() time.Time { return time.Unix(int64(binary.BigEndian.Uint32(c[:])), 0) }

// After returns c, with its time raised if necessary so that it sorts after a predecessor. The
// predecessor's time is from another host's clock.
func (c ClusterID) After(predecessor ClusterID) ClusterID {
	//fault:successor-sorts-by-its-clock skip
	binary.BigEndian.PutUint32(c[:], max(binary.BigEndian.Uint32(c[:]), binary.BigEndian.Uint32(predecessor[:])+1))
	return c
}

func (c ClusterID) Known() bool { return c != ClusterID{} }

// String returns 32 hexadecimal digits, or "" for zero.
func (c ClusterID) String() string {
	if !c.Known() {
		return ""
	}
	return hex.EncodeToString(c[:])
}

// MarshalText implements encoding.TextMarshaler.
func (c ClusterID) MarshalText() ([]byte, error) { return []byte(c.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (c *ClusterID) UnmarshalText(text []byte) error {
	*c = ClusterID{}
	if len(text) == 0 {
		return nil
	}
	return decodeHex(c[:], text)
}

// An Instance is a data directory's random ID. It distinguishes directories that have the same node
// ID. A copy of a directory has the same Instance.
type Instance api.Nonce

// String returns 32 hexadecimal digits.
func (i Instance) String() string {
	var raw [16]byte // package fmt is too slow for every message between nodes
	binary.BigEndian.PutUint64(raw[:], i.Hi)
	binary.BigEndian.PutUint64(raw[8:], i.Lo)
	return hex.EncodeToString(raw[:])
}

// MarshalText implements encoding.TextMarshaler.
func (i Instance) MarshalText() ([]byte, error) { return []byte(i.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (i *Instance) UnmarshalText(text []byte) error {
	var b [16]byte
	if err := decodeHex(b[:], text); err != nil {
		return err
	}
	i.Hi, i.Lo = binary.BigEndian.Uint64(b[:8]), binary.BigEndian.Uint64(b[8:])
	return nil
}

func decodeHex(dst, text []byte) error {
	if hex.DecodedLen(len(text)) != len(dst) {
		return fmt.Errorf("%d hexadecimal digits, want %d", len(text), hex.EncodedLen(len(dst)))
	}
	_, err := hex.Decode(dst, text)
	return err
}
