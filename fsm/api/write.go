package api

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// A Write is what an OpWrite does to one name. A key is a name with a value hold: see
// fsm/valuehold.go.
type Write struct {
	Name string
	// Token is the token that the key must still have; each new value gets a new one. 0
	// requires that the key does not exist and the name has no holders or waiters.
	Token Token
	// Since, unless 0, requires that no value hold of the name has ended or had its expiry set in
	// the log entry with this index, or a later one. It also fails if that entry is too old.
	Since Index
	// Until is the expiry that the key must still have, if Timed is set.
	Until Instant
	Timed bool
	Kind  WriteKind
	// Chained means that this Write modifies the result of an earlier one in the same command. It
	// has no condition (no Token or Since, not Timed), because nothing can intervene. This lets a
	// node commit several clients' scripts in one command.
	Chained bool
	Value   string // WritePut: any bytes; WriteMessage: the message; WriteListing: see ListingOf
	// TTL is the key's TTL from now, for WritePut and WriteEnd. 0 means no expiry, and KeepTTL
	// keeps the current one.
	TTL Duration
	// Identity, if set, overrides Command.Identity for a WritePut, since a node can batch several
	// clients' writes.
	Identity string
}

// WriteKind says what a Write does.
type WriteKind uint8

const (
	WriteNothing WriteKind = iota // only checks the condition; Token can also be that of any first hold
	WritePut                      // sets Value
	WriteDelete
	WriteEnd     // sets the expiry
	WriteMessage // publishes Value on the channel Name: see ChangeMessage
	WriteListing // only checks which names with the prefix Name are held: see ListingOf
	writeEnd
)

// HasKey reports whether a Write of this kind names a key.
func (k WriteKind) HasKey() bool { return k != WriteMessage && k != WriteListing }

// ListingOf returns the Write which requires that exactly these names with a prefix have holders.
// They must be sorted, and at most WritesMax.
func ListingOf(prefix string, held []string) Write {
	digest, room := sha256.New(), []byte(nil)
	for _, name := range held {
		room = append(binary.AppendUvarint(room[:0], uint64(len(name))), name...)
		_, _ = digest.Write(room)
	}
	return Write{Name: prefix, Kind: WriteListing, Value: string(digest.Sum(nil))}
}

// KeepTTL keeps a key's current expiry.
const KeepTTL Duration = -1

// writeOverhead bounds a Write's encoded size apart from its strings.
const writeOverhead = 50

func (c *Command) codeWrites(x *codec.Coder[string]) {
	for i := range codec.Length(x, &c.Writes, WritesMax) {
		codeWrite(x, &c.Writes[i])
	}
	codec.Number(x, &c.Expires)
	x.Flag(&c.Reserve)
}

func codeWrite(x *codec.Coder[string], w *Write) {
	x.Text(&w.Name, ChannelSizeMax)
	codec.Number(x, &w.Kind)
	x.Check(w.Kind < writeEnd)
	if w.Kind.HasKey() {
		x.Flag(&w.Chained)
	}
	if w.Kind.HasKey() && !w.Chained {
		codec.Number(x, &w.Token)
		codec.Number(x, &w.Since)
		x.Flag(&w.Timed)
		if w.Timed {
			codec.Number(x, &w.Until)
		}
	}
	if w.Kind == WritePut || !w.Kind.HasKey() {
		x.Text(&w.Value, ValueSizeMax)
	}
	if w.Kind == WritePut || w.Kind == WriteEnd {
		codec.Signed(x, &w.TTL)
	}
	if w.Kind == WritePut {
		x.Text(&w.Identity, IdentitySizeMax)
	}
}

func (c *Command) validateWrites() flaw {
	size := 0
	for i := range c.Writes {
		size += len(c.Writes[i].Name) + len(c.Writes[i].Value) + len(c.Writes[i].Identity) + writeOverhead
	}
	// an oversized command would block the log
	if len(c.Writes) == 0 || len(c.Writes) > WritesMax || size > KeyspaceSizeMax {
		return invalid(LimitKeyspace)
	}
	names := map[string]WriteKind(nil) // the last Write to each name
	if len(c.Writes) > 1 {
		names = make(map[string]WriteKind, len(c.Writes))
	}
	for i := range c.Writes {
		w, at := &c.Writes[i], uint32(i+1)
		before, repeated := names[w.Name]
		switch {
		case w.Kind >= writeEnd, w.Until < 0, w.Chained && !w.follows(before), !w.Chained && w.needsKey() && w.Token == 0:
			return flaw{Status: StatusInvalid, Position: at}
		case len(w.Identity) > IdentitySizeMax:
			return flaw{Status: StatusInvalid, Position: at}
		case len(w.Value) > ValueSizeMax:
			return flaw{Status: StatusInvalid, Limit: LimitValue, Position: at}
		case w.TTL < KeepTTL || w.TTL > KeyTTLMax:
			return flaw{Status: StatusInvalid, Limit: LimitMaxHold, Position: at}
		case !w.Kind.HasKey() && len(w.Name) > ChannelSizeMax: // it could not be decoded from the log
			return flaw{Status: StatusInvalid, Limit: LimitName, Position: at}
		case !w.Kind.HasKey():
			continue
		case !ValidName(w.Name):
			return flaw{Status: StatusInvalid, Limit: LimitName, Position: at}
		case repeated && !w.Chained:
			return flaw{Status: StatusInvalid, Limit: LimitSpecs, Position: at}
		}
		if names != nil {
			names[w.Name] = w.Kind
		}
	}
	return flaw{}
}

// needsKey reports whether the Write changes a key that must exist.
func (w *Write) needsKey() bool {
	return w.Kind == WriteDelete || w.Kind == WriteEnd || w.TTL == KeepTTL
}

// follows reports whether a chained Write can follow one of this kind for the same key. It cannot
// follow WriteNothing, which does not establish who owns the key.
func (w *Write) follows(before WriteKind) bool {
	switch {
	case w.Kind == WriteNothing, !w.Kind.HasKey(), w.Token != 0, w.Since != 0, w.Timed:
		return false
	case before == WriteDelete:
		return !w.needsKey()
	}
	return before == WritePut || before == WriteEnd
}
