// Package match decides what the filters of lists select. A filter ignores case and surrounding spaces, and an empty
// one selects everything. With *, ? or [ab], it is a pattern for whole names; otherwise any part of a name will do.
//
// Commands that change jobs must not select them with this package, since a part of a name selects too much.
package match

import (
	"errors"
	"path"
	"slices"
	"strings"
)

const wildcards = `*?[\`

// Normalize returns a filter as it is compared. For a filter that takes only whole names, such as a team, that is all
// there is to forgive.
func Normalize(filter string) string { return strings.ToLower(strings.TrimSpace(filter)) }

// Check returns an error if a filter is a malformed pattern.
func Check(filter string) error {
	if _, err := path.Match(Normalize(filter), ""); err != nil {
		return errors.New("is not a pattern: * stands for any part of a name, ? for one character, " +
			"[ab] for one of these")
	}
	return nil
}

// Text reports whether a filter selects a text, such as the name of a person, a host or a secret.
func Text(filter, text string) bool {
	filter, text = Normalize(filter), strings.ToLower(text)
	return strings.Contains(text, filter) || isPattern(filter) && matchesSegments(filter, text)
}

// Any reports whether a filter selects one of several texts.
func Any(filter string, texts []string) bool {
	return slices.ContainsFunc(texts, func(text string) bool { return Text(filter, text) })
}

// Job reports whether a filter selects a job, given as team/stage/name. A full name selects only that job.
func Job(filter, job string) bool {
	if key, isFull := FullName(filter); isFull {
		return key == job
	}
	return Text(filter, job)
}

// JobName is like Job, except that a filter without a slash applies only to the last part of the job.
func JobName(filter, job string) bool {
	if !strings.Contains(filter, "/") {
		return Text(filter, path.Base(job))
	}
	return Job(filter, job)
}

// WholeJobName is like JobName, but a part of a name will not do. It is for lists that scripts act on.
func WholeJobName(filter, job string) bool {
	name := Normalize(filter)
	if name == "" || isPattern(name) {
		return JobName(name, job)
	}
	return name == job || name == path.Base(job)
}

// FullName returns the job that a filter names as team/stage/name, or false if it may select several.
func FullName(filter string) (job string, ok bool) {
	job = Normalize(filter)
	hasEmptyPart := strings.HasPrefix(job, "/") || strings.HasSuffix(job, "/")
	return job, hasThreeParts(job) && !hasEmptyPart && !isPattern(job)
}

// JobPrefix returns a text with which all jobs begin that a filter selects, for an index.
func JobPrefix(filter string) string {
	filter = Normalize(filter)
	if !hasThreeParts(filter) {
		return ""
	}
	if i := strings.IndexAny(filter, wildcards); i >= 0 {
		return filter[:i]
	}
	if _, isFull := FullName(filter); isFull {
		return filter
	}
	return ""
}

func hasThreeParts(filter string) bool { return strings.Count(filter, "/") == 2 }

func isPattern(filter string) bool { return strings.ContainsAny(filter, wildcards) }

// matchesSegments reports whether a pattern matches adjacent segments of a text: both web/* and prod/* match
// web/prod/shop.
func matchesSegments(pattern, text string) bool {
	if text == "" {
		return false
	}
	segments, n := strings.Split(text, "/"), strings.Count(pattern, "/")+1
	for i := 0; i+n <= len(segments); i++ {
		if ok, _ := path.Match(pattern, strings.Join(segments[i:i+n], "/")); ok { // Check reports the error
			return true
		}
	}
	return false
}
