package api

import (
	"cmp"
	"slices"
	"strings"
)

// Diagnosis explains a problem to people. In its sentences, names may be in backticks.
type Diagnosis struct {
	// The root cause in a short sentence. Problems of one job that have the same root cause have the same text.
	Cause       string `json:"cause"`
	Consequence string `json:"consequence"`       // what follows from the cause, in one sentence
	NextStep    string `json:"next_step"`         // what to do, in one sentence
	Command     string `json:"command,omitempty"` // command line for the next step; absent if none helps
}

// Headline returns the root cause, or the message if there is no diagnosis.
func (a Attention) Headline() string { return cmp.Or(a.Diagnosis.Cause, a.Message) }

// Headline returns the root cause, or the summary if there is no diagnosis.
func (r PendingReason) Headline() string { return cmp.Or(r.Diagnosis.Cause, r.Summary) }

// MergeByCause returns one problem for each subject and root cause, in the order of problems, which it does not change.
// The first problem with a cause stands for the others, and gains their consequences and the references that it lacks.
func MergeByCause(problems []Attention) []Attention {
	var merged []Attention
	for _, a := range problems {
		if i := slices.IndexFunc(merged, a.SharesCause); i >= 0 {
			merged[i].absorb(a)
		} else {
			merged = append(merged, a)
		}
	}
	return merged
}

// SharesCause reports whether two problems have the same subject and root cause.
func (a Attention) SharesCause(b Attention) bool {
	return a.Headline() == b.Headline() && a.Subject() == b.Subject()
}

func (a *Attention) absorb(other Attention) {
	if more := other.Diagnosis.Consequence; !strings.Contains(a.Diagnosis.Consequence, more) {
		a.Diagnosis.Consequence += " " + more
	}
	a.Deploy, a.Task = cmp.Or(a.Deploy, other.Deploy), cmp.Or(a.Task, other.Task)
}
