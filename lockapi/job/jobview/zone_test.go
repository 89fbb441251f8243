package jobview

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestZoneNameMustMatchTheClock(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	require.NoError(t, err)
	assert.Equal(t, "Europe/Berlin", nameOf(berlin, "Local", "../usr/share/zoneinfo/Europe/Berlin"))
	assert.Empty(t, nameOf(berlin, "Local", "/usr/share/zoneinfo/Etc/UTC", "Africa/Lagos", ""))
	assert.Equal(t, "UTC", nameOf(time.UTC, "Local", "", "UTC"))
}
