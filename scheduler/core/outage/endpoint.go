package outage

// Endpoint is a task that was serving when it became unreachable, and whose address has not been reused.
type Endpoint struct {
	UnreachableAt int64
	IsKept        bool // so far
	IsReplaced    bool // another task serves its instance
}

// Service is the state of an endpoint's service.
type Service struct {
	Confirmed int // instances that serve on connected agents
	Needed    int // its availability
}

// Losses is when the first and the last agent of an outage were lost. It is zero if there is no outage.
type Losses struct{ First, Last int64 }

// StaysRouted reports whether an endpoint belongs in routing, as unconfirmed.
//
// Endpoints are put back only while agents are still vanishing: the first ones went before the outage was recognized,
// and instances may have counted as confirmed whose agents had yet to time out. Later, a crash of a confirmed instance
// brings back none that was dropped.
func StaysRouted(e Endpoint, s Service, losses Losses, now int64) bool {
	hasEnough := s.Confirmed >= max(s.Needed, 1)
	if e.IsReplaced || hasEnough || now >= e.UnreachableAt+Limit {
		return false
	}
	areAgentsVanishing := losses != Losses{} && now <= losses.Last+Window
	return e.IsKept || (areAgentsVanishing && e.UnreachableAt >= losses.First)
}
