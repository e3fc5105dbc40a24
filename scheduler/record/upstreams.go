package record

import "slices"

// Has reports whether the load balancer has confirmed a task.
func (u *Upstreams) Has(task string) bool {
	return slices.ContainsFunc(u.GetAll(), func(o *Upstream) bool { return o.Task == task && !o.Unsure })
}

// Rejection returns why the load balancer did not confirm the last request, or "" if it did.
func (u *Upstreams) Rejection() string {
	if u.GetFailures() == 0 {
		return ""
	}
	return u.GetLastResponse()
}

// slowChange is how long a request may be in flight before it is a problem, in ms.
const slowChange = 15_000

// IsFailing reports whether a failed request has yet to be repeated successfully.
func (u *Upstreams) IsFailing() bool { return u.GetFailures() > 0 }

// Problem describes a failed or overdue request, beginning with "load balancer". It returns "" if there is none.
func (u *Upstreams) Problem(now int64) string {
	if u.IsFailing() {
		return "load balancer has not confirmed the last change: " + u.LastResponse
	}
	if at := u.GetChange().GetCreatedAt(); at != 0 && now-at >= slowChange {
		return "load balancer is slow to confirm a change, or does not respond"
	}
	return ""
}

// MayHave reports whether the load balancer has a task, or might after a failed request.
func (u *Upstreams) MayHave(task string) bool {
	return slices.ContainsFunc(u.GetAll(), func(o *Upstream) bool { return o.Task == task })
}
