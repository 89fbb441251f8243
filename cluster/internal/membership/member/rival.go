package member

// A Rival is a second cluster that can grant the same locks as this one.
type Rival struct {
	Cluster ClusterID
	// ID and Address belong to one of its nodes. Address has only the host if the port is unknown.
	ID, Address string
}
