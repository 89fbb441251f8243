//go:build nextlevel

package api

// The build tag nextlevel adds one level above the newest real one, so that the upgrade tests
// always have a level to finalize. Never ship such a build.
const testLevels = 1

// needsTestLevel reports whether c acquires the name "next-level", which stands for a new command.
// Other builds take that for a plain acquire, so tests must not send it to them.
func (c *Command) needsTestLevel() bool {
	return c.Op == OpAcquire && len(c.Specs) == 1 && c.Specs[0].Name == "next-level"
}
