//go:build !unix

package cli

import (
	"os"
	"strconv"
)

// scriptProcesses identifies only this process. A batch file runs within the shell in which a
// person types, so the parent would not tell them apart.
func scriptProcesses() []string { return []string{strconv.Itoa(os.Getpid())} }

// stillRuns reports false, because no caller is known.
func stillRuns(string) bool { return false }
