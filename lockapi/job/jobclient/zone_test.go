package jobclient

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestZoneNameMustMatchTheClock(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	require.NoError(t, err)
	require.Equal(t, "Europe/Berlin", nameOf(berlin, "Local", "../usr/share/zoneinfo/Europe/Berlin"))
	require.Equal(t, "", nameOf(berlin, "Local", "/usr/share/zoneinfo/Etc/UTC", "Africa/Lagos", ""))
	require.Equal(t, "UTC", nameOf(time.UTC, "Local", "", "UTC"))
}
