//go:build linux

package testbed

import (
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
)

// A drop is a rule that drops packets from one host to another.
type drop struct {
	from, to int
	percent  int  // of the packets
	reset    bool // the sender gets a TCP reset
	gossip   bool // only gossip
}

// rules are the changes that one fault makes to the network.
type rules struct {
	drops []drop
	// redirects maps a host to a local port that receives its unmarked connections to nodes.
	redirects map[int]int
}

// proxyMark is the socket mark on a delayProxy's connections.
const proxyMark = 78

// addRules adds rules alongside those already active. remove deletes them.
func (w *network) addRules(more rules) (remove func() error, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lastRules++
	n := w.lastRules
	w.active[n] = more
	return func() error {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.active, n)
		return w.applyLocked()
	}, w.applyLocked()
}

// applyLocked replaces all rules of all hosts.
func (w *network) applyLocked() error {
	for i := range w.hosts {
		args := w.command(i, "nft", "-f", "-")
		cmd := exec.Command(args[0], args[1:]...)
		cmd.Stdin = strings.NewReader(w.rulesetLocked(i))
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("nft: %w: %s", err, out)
		}
	}
	return nil
}

func (w *network) rulesetLocked(host int) string {
	var text strings.Builder
	text.WriteString("flush ruleset\ntable ip lockd {\n chain in { type filter hook input priority 0;\n")
	for _, n := range slices.Sorted(maps.Keys(w.active)) {
		for _, d := range w.active[n].drops {
			if d.to == host {
				text.WriteString(w.rule(d))
			}
		}
	}
	text.WriteString(" }\n")
	for _, n := range slices.Sorted(maps.Keys(w.active)) {
		if at := w.active[n].redirects[host]; at > 0 {
			fmt.Fprintf(&text, " chain out { type nat hook output priority -100;\n  ip daddr %s/24 tcp dport %s meta mark != "+
				"%d redirect to :%d\n }\n",
				w.address(0), port, proxyMark, at)
			break
		}
	}
	text.WriteString("}\n")
	return text.String()
}

func (w *network) rule(d drop) string {
	rule := "  ip saddr " + w.address(d.from)
	if d.gossip {
		rule += " meta l4proto { tcp, udp } th dport " + gossipPort
	}
	if d.percent < 100 {
		rule += fmt.Sprintf(" numgen random mod 100 < %d", d.percent)
	}
	if d.reset {
		return rule + " meta l4proto tcp reject with tcp reset\n"
	}
	return rule + " drop\n"
}
