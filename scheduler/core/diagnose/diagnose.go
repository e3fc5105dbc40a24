// Package diagnose finds and words the root cause of a failure in the records of tasks, runs and deploys.
//
// Core records its results when a deploy fails, and package attention shows them for live problems. Both use the same
// functions, and a cause has no figure that changes over time, so one root cause always has one text. Package placement
// words the causes of pending tasks. Most functions leave the consequence to their callers.
package diagnose

import (
	"cmp"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/plain"
)

const (
	// MaxEvidence is how many instances or runs a caller needs to examine for one diagnosis.
	MaxEvidence = 20
	// maxSentence limits a sentence, in bytes.
	maxSentence = 600
	// maxCombined is how many causes Combine names.
	maxCombined = 3
)

// Sentence turns a message into one line with a full stop. It capitalizes the first word, unless that is a name such as
// host-1 or update.before.
func Sentence(message string) string {
	text := strings.TrimRight(plain.OneLine(message, maxSentence), ":; ")
	if text == "" {
		return ""
	}
	word, _, _ := strings.Cut(text, " ")
	if isPlainWord := strings.Trim(strings.TrimRight(word, ":,"), "abcdefghijklmnopqrstuvwxyz") == ""; isPlainWord {
		text = strings.ToUpper(text[:1]) + text[1:]
	}
	if strings.HasSuffix(text, "…") || strings.ContainsAny(text[len(text)-1:], ".?!") {
		return text
	}
	return text + "."
}

// Detailed returns a sentence that consists of a statement and a detail, which may be "".
func Detailed(statement, detail string) string { return Sentence(statement + ": " + detail) }

// Within says where a cause from this package applies, such as in "task `load`".
func Within(place string, d api.Diagnosis) api.Diagnosis {
	if d.Cause == "" {
		return d
	}
	cause := d.Cause
	if word, _, _ := strings.Cut(cause, " "); slices.Contains(commonOpenings, word) {
		cause = strings.ToLower(word) + cause[len(word):]
	}
	d.Cause = "In " + place + ", " + cause
	return d
}

// commonOpenings are the first words of causes that are not names.
var commonOpenings = []string{"A", "An", "In", "No", "Sidecar", "Task", "The", "There"}

// Combine returns one diagnosis for several, and says so if their causes differ. It ignores those without a cause.
func Combine(all []api.Diagnosis) api.Diagnosis {
	all = slices.DeleteFunc(slices.Clone(all), func(d api.Diagnosis) bool { return d.Cause == "" })
	slices.SortStableFunc(all, func(a, b api.Diagnosis) int { return cmp.Compare(a.Cause, b.Cause) })
	all = slices.CompactFunc(all, func(a, b api.Diagnosis) bool { return a.Cause == b.Cause })
	if len(all) == 0 {
		return api.Diagnosis{}
	}
	out := all[0]
	if len(all) == 1 {
		return out
	}
	out.Cause = "There are several causes."
	if len(all) > maxCombined {
		out.Cause = "There are many causes, such as these."
	}
	for _, d := range all[:min(len(all), maxCombined)] {
		out.Cause += " " + d.Cause
	}
	out.NextStep = "Fix each of the causes, starting with the first."
	return out
}

// Because returns a diagnosis with a consequence.
func Because(d api.Diagnosis, consequence string) api.Diagnosis {
	d.Consequence = consequence
	return d
}

// Unexplained returns the diagnosis for a job's problem of which only a message is known.
func Unexplained(job, message string) api.Diagnosis {
	return api.Diagnosis{
		Cause: Sentence(message), NextStep: "Look at the job's tasks.", Command: "perigee explain " + job,
	}
}
