package api

import "time"

// Ready is when an instance gets traffic. One of `http`, `tcp`, `grpc`, `command` and `image` adds a readiness check:
// while that fails, the instance gets no traffic, and is not restarted.
type Ready struct {
	Successes int `json:"successes,omitempty"` // how many times in a row each check must succeed; 1 by default
	// Minimum time that an instance runs before it is ready. By default it is 0s with a check, and 5s without.
	After *Duration `json:"after,omitempty"`

	// Checks with a GET request. `fail_at_once` does not apply.
	HTTP *HTTPCheck `json:"http,omitempty"`
	// Checks by opening a TCP connection.
	TCP *TCPCheck `json:"tcp,omitempty"`
	// Checks with gRPC's health protocol.
	GRPC *GRPCCheck `json:"grpc,omitempty"`
	// Checks with a command.
	Command *CommandCheck `json:"command,omitempty"`
	// Use the image's HEALTHCHECK, which also provides the defaults of `interval`, `timeout` and `failures`.
	Image bool `json:"image,omitempty"`

	// Pause between the end of one check and the start of the next; 5s by default.
	Interval Duration `json:"interval,omitempty"`
	Timeout  Duration `json:"timeout,omitempty"` // how long one check may take; 5s by default
	// How many failures in a row make a ready instance unready; 3 by default.
	Failures int `json:"failures,omitempty"`
}

// HasCheck reports whether r, which may be nil, has a readiness check.
func (r *Ready) HasCheck() bool {
	return r != nil && (r.HTTP != nil || r.TCP != nil || r.GRPC != nil || r.Command != nil || r.Image)
}

// Check returns the readiness check in the form of a health check, or nil if there is none.
func (r *Ready) Check() *Health {
	if !r.HasCheck() {
		return nil
	}
	return &Health{HTTP: r.HTTP, TCP: r.TCP, GRPC: r.GRPC, Command: r.Command, Image: r.Image,
		Interval: r.Interval, Timeout: r.Timeout, Failures: r.Failures}
}

// WithCheck returns a copy of r with h as its readiness check, except for h.Startup. Both may be nil.
func (r *Ready) WithCheck(h *Health) *Ready {
	r, h = cloneOrNew(r), cloneOrNew(h)
	r.HTTP, r.TCP, r.GRPC, r.Command, r.Image = h.HTTP, h.TCP, h.GRPC, h.Command, h.Image
	r.Interval, r.Timeout, r.Failures = h.Interval, h.Timeout, h.Failures
	return r
}

// HasChecks reports whether the main process has a health check or a readiness check.
func (s *Spec) HasChecks() bool { return s.Health != nil || s.Ready.HasCheck() }

func (p *problems) checkReady(s Spec) {
	r := s.Ready
	if r == nil {
		return
	}
	if r.Successes != 0 && !s.HasChecks() {
		p.add("ready.successes", r.Successes, "needs a health check: add health")
	}
	p.checkOptionalRange("ready.successes", r.Successes, 1, 1000)
	if r.After != nil {
		p.checkDuration("ready.after", *r.After, Duration(time.Millisecond), day)
	}
	if !r.HasCheck() && (r.Interval != 0 || r.Timeout != 0 || r.Failures != 0) {
		p.add("ready", nil, "has the settings of a check, but no check: give one of "+probeNames)
	}
	p.checkHealth("ready", r.Check(), s.Ports)
	p.forbid(r.Image && s.Image == "", "ready.image", "the job has no image")
	p.forbid(r.HTTP != nil && len(r.HTTP.FailAtOnce) > 0, "ready.http.fail_at_once",
		"a readiness check never ends a task: move it to health")
}
