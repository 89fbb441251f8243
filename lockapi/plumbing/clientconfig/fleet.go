package clientconfig

import (
	"errors"
	"fmt"
	"os"

	"github.com/lockd-io/lockd/internal/setting"
	"github.com/lockd-io/lockd/lockapi/certs"
)

// The variables that contain a fleet's keys themselves. They have no flags, because other users can
// read a command line. With the suffix _FILE, each names a file instead.
const (
	FleetKeyVariable      = "LOCKD_FLEET_KEY"
	FleetOtherKeyVariable = "LOCKD_FLEET_OTHER_KEY"
)

// FleetClient is the name in the certificate of every client that is configured with a fleet's key.
// It is the same on all hosts, because sessions and manual holds belong to an identity.
const FleetClient = "fleet"

var (
	errFleetAndFiles = errors.New("use either a fleet key or --ca, --cert and --key, not both " +
		"(also check LOCKD_FLEET_KEY, LOCKD_FLEET_NAME, LOCKD_CA, LOCKD_CERT and LOCKD_KEY)")
	errNoFleetKey = errors.New("a fleet's name or other key is set, but not its key: " +
		"set LOCKD_FLEET_KEY or --fleet-key-file")
)

// Fleet says where a fleet's keys are, for a client or a node. It contains no key: without a file,
// Load reads the key's variable. The client configuration file has no such settings.
type Fleet struct{ Name, KeyFile, OtherKeyFile string }

// Given reports whether any field or either key's variable is set.
func (f Fleet) Given() bool {
	return f != Fleet{} || os.Getenv(FleetKeyVariable) != "" || os.Getenv(FleetOtherKeyVariable) != ""
}

// Load reads and validates the keys, and trims their white space. The error never contains a key.
func (f Fleet) Load() (certs.Fleet, error) {
	key, given, err := readFleetKey(f.KeyFile, "--fleet-key-file", FleetKeyVariable)
	if err != nil {
		return certs.Fleet{}, err
	}
	if !given {
		return certs.Fleet{}, errNoFleetKey
	}
	fleet := certs.Fleet{Name: f.Name, Key: key}
	other, given, err := readFleetKey(f.OtherKeyFile, "--fleet-other-key-file", FleetOtherKeyVariable)
	if err != nil {
		return certs.Fleet{}, err
	}
	if given {
		fleet.OtherKeys = [][]byte{other}
	}
	if err = fleet.Validate(); err != nil && f.KeyFile == "" {
		err = fmt.Errorf("%w (the key is from %s)", err, FleetKeyVariable)
	}
	return fleet, err
}

// Client returns a client's credentials, or nil if no fleet is given.
func (f Fleet) Client() (*certs.Credentials, error) {
	if !f.Given() {
		return nil, nil
	}
	fleet, err := f.Load()
	if err != nil {
		return nil, err
	}
	return fleet.Client(FleetClient)
}

// readFleetKey returns the key in a file or, if file is "", in a variable. A file overrides the
// variable, unless it comes from a variable too.
func readFleetKey(file, flag, variable string) (key []byte, given bool, err error) {
	text := os.Getenv(variable)
	switch {
	case file == "":
		key, err = setting.Key(variable, []byte(text))
		return key, text != "", err
	case text != "" && file == os.Getenv(variable+"_FILE"):
		return nil, false, fmt.Errorf("set either %s or %[1]s_FILE, not both", variable)
	}
	key, err = setting.ReadKey("the file in "+flag+" or "+variable+"_FILE", file)
	return key, true, err
}
