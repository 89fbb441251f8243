package redis

// PositionTTL and PollAfter expose positionTTL and pollAfter to tests.
var PositionTTL, PollAfter = &positionTTL, &pollAfter
