package api

// salted marks a Command.MaxWaiters that carries a salt. No queue gets that long, so it limits
// nothing. The frozen encoding has no spare field, and an extension would not protect clients at
// LevelFirst, or would make a retry differ from its first attempt during an upgrade.
const salted = 1 << 31

// Salt makes an OpAcquire differ from the same acquire by a copy of its sender, if their salts
// differ in the lower 31 bits. A retry must have the same salt. It needs LevelFirst, and does
// nothing if MaxWaiters is set. See fsm/copy.go.
func (c *Command) Salt(salt uint32) {
	if c.MaxWaiters == 0 {
		c.MaxWaiters = salted | salt
	}
}

// IsSalted reports whether the command carries a salt.
func (c *Command) IsSalted() bool { return c.MaxWaiters&salted != 0 }
