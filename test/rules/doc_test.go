// Package rules tests the source tree itself: the purity of the state machine, the documentation,
// and what each program links. The rules of style and of imports are in .golangci.yaml.
package rules

// treeRoot is the directory to which all paths are relative. Each test enters it: go test does not
// notice a change of directory in TestMain, and would then cache a pass whatever the files contain.
const treeRoot = "../.."
