package cron

import (
	_ "embed"
	"fmt"
	"path"
	"strings"
	"sync"
	"time"
	_ "time/tzdata" // zones work on machines without an IANA database
)

// zoneNames lists the zones in the IANA database (public domain), one per line. It is only
// used for suggestions: other zones also load if the machine's database has them.
//
//go:embed zones.txt
var zoneNames string

// zones caches loaded locations by name. A location takes about 5 KiB, and thousands of cron jobs share a
// few of them. The cache cannot outgrow the IANA database.
var zones sync.Map

// loadLocation returns the IANA time zone with this name, or UTC for "".
func loadLocation(name string) (*time.Location, error) {
	if name == "" {
		return time.UTC, nil
	}
	if loc, ok := zones.Load(name); ok {
		return loc.(*time.Location), nil
	}
	if err := checkPortable(name); err != nil {
		return nil, err
	}
	loc, err := time.LoadLocation(name)
	if err != nil {
		return nil,
			fmt.Errorf("time zone %q: not in the IANA database; expected a region such as Europe/Berlin, or UTC%s",
				name, suggestZone(name))
	}
	if name == path.Clean(name) { // bounds the cache, since a path has endless unclean spellings
		zones.Store(name, loc)
	}
	return loc, nil
}

// CheckZone returns an error unless name is a valid time zone for a new schedule. Parse is more lenient, since stored
// schedules may name the same files by other paths, such as ./localtime.
func CheckZone(name string) error {
	if _, err := loadLocation(name); err != nil {
		return err
	}
	return checkPortable(path.Clean(name))
}

// checkPortable rejects the files in the zone directory that differ between machines or count leap seconds.
func checkPortable(name string) error {
	switch root, _, _ := strings.Cut(name, "/"); root {
	case "Local", "localtime", "posixrules", "posix", "right":
		return fmt.Errorf("time zone %q: would depend on the machine; name a region such as Europe/Berlin, or UTC",
			name)
	}
	return nil
}

// didYouMean returns a suggestion to end an error message with, or "" if there is none.
func didYouMean(name string) string {
	if name == "" {
		return ""
	}
	return fmt.Sprintf("; did you mean %q?", name)
}
