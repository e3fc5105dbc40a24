package record

import "slices"

// IsCancelling reports whether a job has yet to cancel some runs of a group. j may be nil.
func (j *Job) IsCancelling(group string) bool {
	return slices.ContainsFunc(j.GetCancellations(), func(c *Cancellation) bool {
		return c.Scope == CancelScope_CANCEL_SCOPE_GROUP && c.Group == group
	})
}
