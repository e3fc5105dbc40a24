package staleness

import (
	"net/http"
	"time"
)

// MesosHeader has the time since which the leader has had no connection to a Mesos master, in RFC 3339.
const MesosHeader = "X-Perigee-Mesos-Away-Since"

// MarkMesosAway marks a response whose tasks have the states that they had at a time.
func MarkMesosAway(h http.Header, since time.Time) {
	h.Set(MesosHeader, since.UTC().Format(time.RFC3339))
}

// MesosAway says since when the scheduler has had no master.
func MesosAway(since time.Time) string {
	return "the scheduler is not connected to a Mesos master, since " + since.UTC().Format("2006-01-02 15:04:05 MST")
}

// mesosWarning returns the warning for a response, or "".
func mesosWarning(h http.Header) string {
	since, err := time.Parse(time.RFC3339, h.Get(MesosHeader))
	if err != nil {
		return ""
	}
	return MesosAway(since) + ": no task starts or stops, and their states may be outdated"
}
