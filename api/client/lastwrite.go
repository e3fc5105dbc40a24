package client

import (
	"net/http"
	"strconv"
	"sync"

	"github.com/perigee-sched/perigee/api"
)

// highestIndex is the highest journal index of a client's writes. Reads carry it, so that a standby behind a load
// balancer does not respond with the state before the write.
type highestIndex struct {
	mu    sync.Mutex
	index uint64
}

// observe records the index in the response to a write.
func (h *highestIndex) observe(response http.Header) {
	index, _ := strconv.ParseUint(response.Get(api.HeaderIndex), 10, 64) // 0 if it has none
	h.mu.Lock()
	defer h.mu.Unlock()
	h.index = max(h.index, index)
}

// addTo adds the index to a read.
func (h *highestIndex) addTo(request http.Header) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.index > 0 {
		request.Set(api.HeaderLastWrite, strconv.FormatUint(h.index, 10))
	}
}
