package data

import (
	"fmt"
	"slices"
	"strings"
)

// nodeChannels lists the prefixes of channels on which only nodes may publish. Subscribers act on
// these messages: they connect to the leader that a sentinel names, or consider a lock free.
//
// Redis lets clients publish on the last three, but no lock client does.
var nodeChannels = []string{
	"+", "-", "__sentinel__:", // sentinel events
	"__keyspace@", "__keyevent@",
	"__redis__:", // key invalidations
}

// IsNodeChannel reports whether only nodes publish on a channel.
func IsNodeChannel(channel string) bool {
	return slices.ContainsFunc(nodeChannels, func(prefix string) bool { return strings.HasPrefix(channel, prefix) })
}

// receiversWork is the cost of counting a channel's subscribers, which can read the cluster's
// status.
const receiversWork = 4 << 10

// publish implements PUBLISH. Some locks take a count of 0 to mean that their holder has died, so
// it must not be a guess.
func publish(tx *Tx, a []string) any {
	if IsNodeChannel(a[0]) {
		return Error(fmt.Sprintf("LOCKD only nodes can publish on channel '%.64s': use another one", a[0]))
	}
	if len(a[1]) > bytesMax {
		return tooLarge("a published message", "")
	}
	tx.Messages = append(tx.Messages, Message{a[0], a[1]})
	if tx.Receivers == nil {
		return count(1)
	}
	tx.spend(receiversWork)
	return count(tx.Receivers(a[0]))
}
