// Package urlexpiry reads the expiry of presigned URLs from their queries. It verifies no signatures.
package urlexpiry

import (
	"cmp"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// Of returns when a presigned URL expires at the latest. The credentials that signed it may expire sooner.
func Of(uri string) (at time.Time, ok bool) {
	u, err := url.Parse(uri)
	if err != nil {
		return at, false
	}
	query := map[string]string{}
	for name, values := range u.Query() {
		query[strings.ToLower(name)] = values[0]
	}
	for _, vendor := range []string{"x-amz-", "x-goog-", "x-oss-"} { // Signature Version 4 and its relatives
		signedAt, dateErr := time.Parse("20060102T150405Z", query[vendor+"date"])
		seconds, err := strconv.ParseUint(query[vendor+"expires"], 10, 32)
		if dateErr == nil && err == nil {
			return signedAt.Add(time.Duration(seconds) * time.Second), true
		}
	}
	if cmp.Or(query["signature"], query["sig"], query["temp_url_sig"], query["md5"]) == "" {
		return at, false
	}
	return parseTime(cmp.Or(query["expires"], query["se"], query["temp_url_expires"]))
}

func parseTime(text string) (time.Time, bool) {
	if seconds, err := strconv.ParseInt(text, 10, 64); err == nil {
		return time.Unix(seconds, 0).UTC(), true
	}
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04Z07:00", time.DateOnly} {
		if at, err := time.Parse(layout, text); err == nil {
			return at.UTC(), true
		}
	}
	return time.Time{}, false
}
