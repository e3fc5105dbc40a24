package httpretry

import (
	"net/http"
	"strconv"
	"time"
)

// HeartbeatHeader has the longest time between two writes of a stream, in whole seconds.
const HeartbeatHeader = "X-Perigee-Heartbeat"

// missedHeartbeats is how many intervals of silence mean that a scheduler is dead.
const missedHeartbeats = 4

// PromiseHeartbeat tells the client of a stream how often to expect a write.
func PromiseHeartbeat(h http.Header, interval time.Duration) {
	h.Set(HeartbeatHeader, strconv.Itoa(int((interval+time.Second-1)/time.Second)))
}

// MaxSilence returns for how long a live scheduler may leave a stream silent, if it has promised a heartbeat.
func MaxSilence(h http.Header) (limit time.Duration, ok bool) {
	seconds, err := strconv.ParseUint(h.Get(HeartbeatHeader), 10, 16)
	return missedHeartbeats * time.Duration(seconds) * time.Second, err == nil && seconds > 0
}
