package redis

// PlaceLife and PollAfter are positionTTL and pollAfter, for tests.
var PlaceLife, PollAfter = &positionTTL, &pollAfter
