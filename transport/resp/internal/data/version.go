package data

// The Redis version that lockd emulates. Clients and scripts use it to select features.
const (
	Version       = "8.4.0"
	VersionNumber = 0x08_04_00
)
