package cron

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api/nearest"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// zoneAbbreviations maps abbreviations that are not IANA zones to the region that users usually mean. It leaves
// out ambiguous ones, such as CST and IST.
var zoneAbbreviations = map[string]string{
	"PT": "America/Los_Angeles", "PST": "America/Los_Angeles", "PDT": "America/Los_Angeles",
	"MT": "America/Denver", "MDT": "America/Denver", "CT": "America/Chicago", "CDT": "America/Chicago",
	"ET": "America/New_York", "EDT": "America/New_York", "AKST": "America/Anchorage", "AKDT": "America/Anchorage",
	"BRT": "America/Sao_Paulo", "BST": "Europe/London", "WEST": "Europe/Lisbon", "CEST": "Europe/Berlin",
	"EEST": "Europe/Athens",
	"MSK":  "Europe/Moscow", "SAST": "Africa/Johannesburg", "PKT": "Asia/Karachi", "WIB": "Asia/Jakarta",
	"SGT": "Asia/Singapore",
	"HKT": "Asia/Hong_Kong", "JST": "Asia/Tokyo", "KST": "Asia/Seoul", "AWST": "Australia/Perth",
	"AEST": "Australia/Sydney",
	"AEDT": "Australia/Sydney", "NZST": "Pacific/Auckland", "NZDT": "Pacific/Auckland",
}

// fixedOffset matches a fixed offset: GMT-5, UTC+02:00, +2.
var fixedOffset = lazyregexp.New(`^(?i:Etc/)?(?i:GMT|UTC)? ?([+-])0?(\d{1,2})(?::?00)?$`)

// suggestZone returns the end of an error message about an unknown zone, with a suggestion: the region of
// an abbreviation, the zone with a given offset, the zone of a city, or a zone with a similar name. It
// returns "" if none fits, since a zone with another offset would run the cron job hours off.
func suggestZone(name string) string {
	if region := zoneAbbreviations[strings.ToUpper(name)]; region != "" {
		return didYouMean(region)
	}
	if m := fixedOffset().FindStringSubmatch(name); m != nil {
		return suggestOffset(m[1], m[2])
	}
	var regions []string
	cityZone, city := "", strings.ReplaceAll(name, " ", "_")
	for zone := range strings.FieldsSeq(zoneNames) {
		switch i := strings.LastIndexByte(zone, '/'); {
		case strings.EqualFold(zone, city):
			return didYouMean(zone)
		case i >= 0 && cityZone == "" && strings.EqualFold(zone[i+1:], city):
			cityZone = zone
		}
		// In short names such as EST or Etc/GMT+5, a single letter changes the offset.
		if len(zone) > 4 && !strings.ContainsAny(zone, "0123456789") && !strings.HasPrefix(zone, "Etc/") {
			regions = append(regions, zone)
		}
	}
	if cityZone != "" {
		return didYouMean(cityZone)
	}
	return didYouMean(nearest.Name(name, regions))
}

// suggestOffset suggests the zone with an offset of whole hours from UTC. The IANA names have the
// opposite sign.
func suggestOffset(sign, hours string) string {
	n, err := strconv.Atoi(hours)
	switch {
	case err != nil:
		return ""
	case n == 0:
		return didYouMean("UTC")
	case sign == "-" && n <= 12:
		return fmt.Sprintf("; did you mean \"Etc/GMT+%d\", which is %d h behind UTC, or a region?", n, n)
	case sign == "+" && n <= 14:
		return fmt.Sprintf("; did you mean \"Etc/GMT-%d\", which is %d h ahead of UTC, or a region?", n, n)
	}
	return ""
}
