package httpapi

import (
	"errors"
	"fmt"
	"strings"
	"unicode"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/constraint"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// Limits of a request about dedications, in bytes.
const (
	maxSelector   = 512
	maxJobPattern = 255
)

// wildcards are the characters with which a job pattern matches more than itself.
const wildcards = "*?["

// checkAgentNames returns an error unless there are names, and each one may be a host, an ID or attribute=value.
func checkAgentNames(names []string) error {
	if len(names) == 0 {
		return invalidInput("body.agents", nil, "is missing: it lists host names, agent IDs or attribute=value")
	}
	for i, name := range names {
		if err := checkAgentName(name); err != nil {
			short := strict.Shorten(name)
			return invalidInput(fmt.Sprintf("body.agents[%d]", i), short, "%q %v", short, err)
		}
	}
	return nil
}

func checkAgentName(name string) error {
	isForeign := func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune("!<>~=,*", r) }
	isWord := func(text string) bool { return text != "" && !strings.ContainsFunc(text, isForeign) }
	attribute, value, isAttribute := strings.Cut(name, "=")
	isValue := value != "" && value[0] != '=' && value == strings.TrimSpace(value)
	switch {
	case len(name) > maxSelector:
		return fmt.Errorf("is longer than %d bytes", maxSelector)
	case strings.ContainsFunc(name, unicode.IsControl):
		return errors.New("has a control character")
	case !isWord(attribute), isAttribute && !isValue:
		return errors.New("is no host name, agent ID or attribute=value, such as rack=r1")
	case isAttribute && constraint.IsHost(attribute) && !isWord(value):
		return errors.New("does not name one host")
	}
	return nil
}

// checkAdmittedJobs returns an error unless there are patterns, and each one could match a job.
func checkAdmittedJobs(patterns []string) error {
	if n := len(patterns); n == 0 || n > api.MaxDedicatedPatterns {
		return invalidInput("body.jobs", nil, "has %d patterns: it must have from 1 to %d, such as analytics/*/*",
			n, api.MaxDedicatedPatterns)
	}
	for i, pattern := range patterns {
		if err := checkAdmittedJob(pattern); err != nil {
			return invalidInput(fmt.Sprintf("body.jobs[%d]", i), strict.Shorten(pattern), "%v", err)
		}
	}
	return nil
}

// wildcard matches a wildcard that can stand for characters of a job's name.
var wildcard = lazyregexp.New(`[*?]|\[\^?[a-z0-9-]+\]`)

func checkAdmittedJob(pattern string) error {
	if len(pattern) > maxJobPattern {
		return fmt.Errorf("%q is longer than %d bytes", strict.Shorten(pattern), maxJobPattern)
	}
	if err := api.CheckJobRule(pattern); err != nil {
		return err
	}
	if _, _, _, err := api.ParseJobKey(wildcard().ReplaceAllString(pattern, "x")); err != nil {
		return fmt.Errorf("%q can match no job: a team, stage or name has up to %d lower-case letters, digits and "+
			"inner hyphens", strict.Shorten(pattern), api.MaxJobSegment)
	}
	return nil
}
