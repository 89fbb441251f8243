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

func publish(tx *Tx, a []string) any {
	if IsNodeChannel(a[0]) {
		return Error(fmt.Sprintf("LOCKD only nodes can publish on channel '%.64s': use another one", a[0]))
	}
	tx.Messages = append(tx.Messages, Message{a[0], a[1]})
	return count(0) // subscribers on other nodes cannot be counted
}
