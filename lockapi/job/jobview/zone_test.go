package jobview

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestZoneNameMustMatchTheClock(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	require.NoError(t, err)
	wantEqual(t, nameOf(berlin, "Local", "../usr/share/zoneinfo/Europe/Berlin"), "Europe/Berlin")
	wantEqual(t, nameOf(berlin, "Local", "/usr/share/zoneinfo/Etc/UTC", "Africa/Lagos", ""), "")
	wantEqual(t, nameOf(time.UTC, "Local", "", "UTC"), "UTC")
}
