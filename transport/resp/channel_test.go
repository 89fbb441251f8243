package resp

import (
	"strings"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

// Clients have no way to publish on channels reserved for nodes.
func TestNodeChannels(t *testing.T) {
	f := newFeed()
	address := startServer(t, options{Follow: f.follow})
	c := dial(t, address)
	channels := []string{"+switch-master", "-sdown", "__sentinel__:hello", "__keyspace@0__:k", "__keyevent@0__:del",
		"__redis__:invalidate"}
	for _, channel := range channels {
		for _, lines := range [][]string{
			{"PUBLISH " + channel + " text"},
			{"EVAL \"return redis.call('publish', ARGV[1], 'text')\" 0 " + channel},
			{"MULTI", "PUBLISH " + channel + " text", "EXEC"},
		} {
			got := ""
			for _, line := range lines {
				got = c.ask(line)
			}
			if !strings.Contains(got, "only nodes can publish on channel") {
				t.Errorf("%s: got %s; want a text with %q", lines, got, "only nodes can publish on channel")
			}
		}
	}

	// Another node has let such a message through.
	for _, channel := range channels {
		c.ask("SUBSCRIBE " + channel)
	}
	c.ask("PSUBSCRIBE *")
	c.ask("PSUBSCRIBE __key*")
	for _, channel := range append(channels, "last") {
		f.send(api.Change{Kind: api.ChangeMessage, Name: channel, Message: "text"})
	}
	c.wantReplies(`*["pmessage" "*" "last" "text"]`)
}
