// Package inject changes the clocks of a program that package slew builds. There, it takes the role
// of package unix in the files that read a clock. Importing it changes the Go runtime's clock too.
package inject
