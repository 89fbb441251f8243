package earlier

// A Format is one of the earlier formats. They are in chronological order.
type Format uint8

const (
	_ Format = iota
	format2
	format5
	format12
	formatWithoutFloor // 1-ac43e8
	formatWithFloor    // the three after it differ only in what a restore ignores
)

// FormatOf returns the format of a snapshot with this version, or 0 if it is not an earlier one.
func FormatOf(version uint64) Format {
	switch version {
	case 2:
		return format2
	case 5:
		return format5
	case 12:
		return format12
	case 0xac43e8_01:
		return formatWithoutFloor
	case 0x9e52c7_01, 0x92c65e_01, 0x5c91d3_01:
		return formatWithFloor
	}
	return 0
}

// IsBackup reports whether the version in a backup's first line is an earlier one. It is that of
// the snapshot, except that formats 2 and 5 wrote 1.
func IsBackup(version uint64) bool { return version == 1 || FormatOf(version) >= format12 }

// The kinds of records that a restore needs, as numbered from format 5 on.
const (
	recordHeader       = 1
	recordSession      = 2
	recordLock         = 3
	recordGrant        = 4
	recordWaiter       = 5
	recordPair         = 8
	recordLease        = 9
	recordEnd          = 12
	recordValue        = 13
	recordAccount      = 14
	recordJob          = 17
	recordDormantLock  = 19
	recordManualWaiter = 27

	// Only format 2 has these. Later ones have their fields in the header.
	recordGuarded  = -1
	recordRecovery = -2
)

var kindsOfFormat2 = map[byte]int{
	1: recordHeader, 3: recordSession, 5: recordLock, 6: recordGrant, 7: recordWaiter, 8: recordEnd,
	9: recordGuarded, 11: recordPair, 12: recordLease, 15: recordRecovery,
}

func (f Format) kindOf(kind byte) int {
	if f == format2 {
		return kindsOfFormat2[kind]
	}
	return int(kind)
}

// IsEnd reports whether a record of this kind is the last one.
func (f Format) IsEnd(kind byte) bool { return f.kindOf(kind) == recordEnd }
