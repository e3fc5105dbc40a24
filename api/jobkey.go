package api

import (
	"fmt"
	"path"
	"strings"

	"github.com/perigee-sched/perigee/api/strict"
)

// JobKey identifies a job: "team/stage/name". Its methods do not validate it, so they also work on patterns and on
// prefixes such as "team/stage": missing segments are empty. Use [ParseJobKey] for input.
type JobKey string

// Split returns the three segments of the key.
func (k JobKey) Split() (team, stage, name string) {
	team, rest, _ := strings.Cut(string(k), "/")
	stage, name, _ = strings.Cut(rest, "/")
	return team, stage, name
}

// Team returns the team that owns the job.
func (k JobKey) Team() string {
	team, _, _ := strings.Cut(string(k), "/")
	return team
}

// Stage returns the job's stage, such as "prod".
func (k JobKey) Stage() string {
	_, stage, _ := k.Split()
	return stage
}

// Scope returns "team/stage", the unit in which roles are granted.
func (k JobKey) Scope() string {
	team, stage, _ := k.Split()
	return string(k[:min(len(k), len(team)+1+len(stage))])
}

// isJobPart reports whether s is a DNS label in lower case. A regular expression would take a tenth of the time of
// deploying a large workflow.
func isJobPart(s string) bool {
	invalid := func(r rune) bool { return (r < 'a' || r > 'z') && (r < '0' || r > '9') && r != '-' }
	return s != "" && len(s) <= MaxJobSegment && s[0] != '-' && s[len(s)-1] != '-' && !strings.ContainsFunc(s, invalid)
}

// IsJobPattern reports whether a job key, or a part of one, has wildcards.
func IsJobPattern(name string) bool { return strings.ContainsAny(name, `*?[\`) }

// CheckJobPattern returns an error if a job pattern does not have three segments, since it would match nothing.
func CheckJobPattern(pattern string) error {
	parts := strings.FieldsFunc(pattern, func(r rune) bool { return r == '/' })
	if len(parts) == 3 && strings.Count(pattern, "/") == 2 {
		return nil
	}
	example := "web/prod/*"
	if len(parts) == 1 || len(parts) == 2 {
		example = strings.Join(append(parts, "*", "*")[:3], "/")
	}
	return fmt.Errorf("%q is not a job pattern: write it as team/stage/name, where each part may contain *: %s",
		strict.Shorten(pattern), strict.Shorten(example))
}

// CheckJobRule is CheckJobPattern for the pattern of a stored rule. A malformed one would match nothing, and so turn
// the rule off.
func CheckJobRule(pattern string) error {
	if _, err := path.Match(pattern, ""); err != nil {
		return fmt.Errorf("%q is not a job pattern: a [ or \\ in it is not complete", strict.Shorten(pattern))
	}
	return CheckJobPattern(pattern)
}

// MatchesJob reports whether a valid pattern selects a job, or the job that it is a part of: see PartKey.
func MatchesJob(pattern, job string) bool {
	for {
		if isMatch, _ := path.Match(pattern, job); isMatch {
			return true
		}
		end := strings.LastIndex(job, "--")
		if end < strings.LastIndex(job, "/") || end < 0 {
			return false
		}
		job = job[:end]
	}
}

// ParseJobKey splits "team/stage/name". The error says which part is invalid and what is allowed.
func ParseJobKey(s string) (team, stage, name string, err error) {
	parts := strings.Split(s, "/")
	if len(parts) != 3 {
		return "", "", "", fmt.Errorf("%q is not a job: write it as team/stage/name, for example web/devel/hello",
			strict.Shorten(s))
	}
	for i, part := range parts {
		if !isJobPart(part) {
			return "", "", "",
				fmt.Errorf("%q is not a job: the %s %q must be 1 to 63 lower-case letters, digits and inner hyphens",
					strict.Shorten(s), [...]string{"team", "stage", "name"}[i], strict.Shorten(part))
		}
	}
	return parts[0], parts[1], parts[2], nil
}
