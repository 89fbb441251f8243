// Package scenarios tests specific histories in which a replicated lock service can go wrong. Each
// scenario runs three in-process nodes over loopback, with clients that follow a fixed script, and
// passes the history to the checkers.
//
// The suite in package jepsen hits such histories by chance; a scenario forces one every time.
// Histories that need only one state machine are tested in its own package.
package scenarios
