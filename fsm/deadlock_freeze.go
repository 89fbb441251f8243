package fsm

// A freeze can close a cycle that arrival order would not have: see prefix_freeze.go. Every such
// cycle includes the freeze, which is always audited. It is broken without failing a request.

// A freezeEdge is an edge of a waitGraph from a stopped waiter to the freeze that has overtaken it.
type freezeEdge struct {
	stop
	from, freeze *waitNode
}

// isFrozen reports whether a stuck freeze has overtaken the current waiter on its way to a name.
func (g *waitGraph) isFrozen(prefix *lock, name string) bool {
	freeze := g.s.overtakingFreeze(prefix, &g.current.request)
	if freeze == nil || !g.blame(freeze, obstacle{entry: &freeze.entries[0]}) {
		return false
	}
	g.frozen = append(g.frozen, freezeEdge{stop{prefix.name, g.current.turn, name}, g.current, g.nodes[freeze]})
	return true
}

// breakFreezeCycle holds back or spares one stuck waiter, and reports whether it did.
func (s *State) breakFreezeCycle(graph *waitGraph) bool {
	enough := s.steps + auditSearchSteps
	for _, e := range graph.overtakers {
		if s.steps < enough && !graph.nodes[e.waiter].cleared && s.holdBack(e.waiter) {
			return true
		}
	}
	visited := make(map[*waitNode]*waitNode)
	for _, edge := range graph.frozen {
		//fault:freeze-blocks-holder false
		if s.steps < enough && s.dependsOn(edge.freeze, edge.from, visited) {
			s.spare(edge.stop)
			return true
		}
	}
	graph.frozen = nil
	return false
}

// dependsOn reports whether a freeze is stuck because of n. visited has the freeze for which each
// node was last visited.
func (s *State) dependsOn(freeze, n *waitNode, visited map[*waitNode]*waitNode) bool {
	s.steps++
	if n.cleared || visited[n] == freeze {
		return false
	}
	visited[n] = freeze
	for _, dependent := range n.dependents {
		if dependent == freeze && !freeze.cleared || s.dependsOn(freeze, dependent, visited) {
			return true
		}
	}
	return false
}
