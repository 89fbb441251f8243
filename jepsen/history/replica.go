package history

// A ReplicaState is what a replica of a fleet knew at one time, on HostClock.
type ReplicaState struct {
	Client  int    `json:"client"`
	At      int64  `json:"at"`
	ID      string `json:"id"`
	Cluster string `json:"cluster"`
	Leader  string `json:"leader,omitempty"` // its ID; empty if the replica knows of none
	Term    uint64 `json:"term,omitempty"`
	Spare   bool   `json:"spare,omitempty"`
	// Ready means that a deployment would continue, and terminate an old replica.
	Ready bool `json:"ready,omitempty"`
	// Voters maps each voter's ID to whether it is alive.
	Voters map[string]bool `json:"voters,omitempty"`
	// Granted means that the replica has just been granted a lock that no other replica wants.
	Granted bool `json:"granted,omitempty"`
	// Lost means that the replica has just lost the lock that it keeps while it runs.
	Lost bool `json:"lost,omitempty"`
	// Flooded is how much of its flood of values the replica has stored, in percent.
	Flooded int `json:"flooded,omitempty"`
	// Listing has the holders of each lock. It is nil unless the replica was asked, and could read
	// them.
	Listing map[string][]Holder `json:"listing,omitzero"`
}

// Leads reports whether the replica considered itself the leader.
func (s ReplicaState) Leads() bool { return s.Leader != "" && s.Leader == s.ID }
