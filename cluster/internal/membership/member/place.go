// Package member has the ids and addresses of members, and the numbers that identify clusters and
// data directories.
package member

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/transport"
)

// A Ref is a node together with its data directory. For raft each data directory is a server of its own, called ID/INSTANCE. A vote or an
// acknowledgement belongs to the disk that it was written to: a node that comes back with an empty disk has forgotten what it promised. So
// it is a new server, which the members have to add, however it is called.
type Ref struct {
	ID       string   `json:"id"`
	Instance Instance `json:"instance"`
}

// RefOf returns who has proved an identity in a handshake.
func RefOf(peer transport.Identity) Ref { return Ref{peer.ID, Instance(peer.Instance)} }

// Server returns raft's id of the node.
func (r Ref) Server() raft.ServerID { return raft.ServerID(r.String()) }

func (r Ref) String() string { return r.ID + "/" + r.Instance.String() }

// ParseRef is the inverse of String. Text of another form gives the zero Ref, which is no member.
func ParseRef(text string) (r Ref) {
	id, instance, _ := strings.Cut(text, "/")
	if r.Instance.UnmarshalText([]byte(instance)) != nil {
		return Ref{}
	}
	r.ID = id
	return r
}

// A Place is where a member is. raft uses its string form as the address of a server:
//
//	ID/INSTANCE@HOST:PORT      a member that has never moved
//	ID/INSTANCE+N@HOST:PORT    a member after its Nth move
//
// Because it contains the Ref, two servers never have the same place, even if one comes to the
// other's former address. That matters because raft remembers the candidate that it voted for by
// its place, and keeps connections by place. If places were plain addresses, a vote for the former
// member at an address would also count for the present one, and one node's responses could count
// as another's. Ids contain none of '/', '@' and '+'.
type Place struct {
	Ref
	Move    uint64
	Address string
}

// IsAnsweredBy tells whether an answer of who counts as one of the member: a vote, or that an entry is on its disk.
func (p Place) IsAnsweredBy(who Ref) bool { return p.Ref == who }

// Raft returns raft's address of the member.
func (p Place) Raft() raft.ServerAddress {
	if p.Move == 0 {
		return raft.ServerAddress(p.Ref.String() + "@" + p.Address)
	}
	return raft.ServerAddress(fmt.Sprintf("%s+%d@%s", p.Ref, p.Move, p.Address))
}

// ParsePlace is the inverse of Raft. An address of another form gives the zero Place.
func ParsePlace(a raft.ServerAddress) Place {
	who, address, found := strings.Cut(string(a), "@")
	ref, number, moved := strings.Cut(who, "+")
	p := Place{Ref: ParseRef(ref), Address: address}
	if moved {
		var err error
		if p.Move, err = strconv.ParseUint(number, 10, 64); err != nil {
			return Place{}
		}
	}
	if !found || p.Ref == (Ref{}) || moved == (p.Move == 0) {
		return Place{}
	}
	return p
}

// Max is how many members a cluster can have: far more than is useful, since each one gets every entry.
const Max = 64

// A Member is one server of a cluster.
type Member struct {
	Place
	Voter bool
}

// Members returns the members of a configuration of raft.
func Members(c raft.Configuration) []Member {
	all := make([]Member, 0, len(c.Servers))
	for _, s := range c.Servers {
		all = append(all, Member{ParsePlace(s.Address), s.Suffrage == raft.Voter})
	}
	return all
}

// A ClusterID is a random number that the node which founds a cluster chooses. Zero means that a
// node is not a member yet.
type ClusterID [16]byte

func (c ClusterID) Known() bool { return c != ClusterID{} }

// String returns 32 hexadecimal digits; "" for zero.
func (c ClusterID) String() string {
	if !c.Known() {
		return ""
	}
	return hex.EncodeToString(c[:])
}

// MarshalText is String, for JSON.
func (c ClusterID) MarshalText() ([]byte, error) { return []byte(c.String()), nil }

// UnmarshalText reads what MarshalText wrote.
func (c *ClusterID) UnmarshalText(text []byte) error {
	*c = ClusterID{}
	if len(text) == 0 {
		return nil
	}
	return decodeHex(c[:], text)
}

// An Instance is the random number of a data directory. It tells apart two directories with the
// same node id. A copy of a directory has the same number.
type Instance fsm.Nonce

// String returns 32 hexadecimal digits.
func (i Instance) String() string { return fmt.Sprintf("%016x%016x", i.Hi, i.Lo) }

// MarshalText is String, for JSON.
func (i Instance) MarshalText() ([]byte, error) { return []byte(i.String()), nil }

// UnmarshalText reads what MarshalText wrote.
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
