package api

// For the tests in package api_test, which use the storybooks' parser.
const (
	BehalfEnd     = behalfEnd
	HasRare       = hasRare
	HasSession    = hasSession
	LimitEnd      = limitEnd
	OpEnd         = opEnd
	StatusEnd     = statusEnd
	WriteKindEnd  = writeEnd
	WriteOverhead = writeOverhead
)
