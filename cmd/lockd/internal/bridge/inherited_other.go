//go:build !unix

package bridge

func closeInherited() {}
