package endpoints

import (
	"log"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

// Problems has what currently fails, by subject. It reports only failures that last, since each report is a status
// update, and a failover interrupts all tasks at once. It is safe for concurrent use.
type Problems struct {
	// Report gets all lasting problems whenever they change, or "" if none is left.
	Report func(string)

	mu       sync.Mutex
	failures map[string]*failure
	reported string
}

type failure struct {
	since time.Time
	text  string // "" until it has lasted
}

// Note records the result of an attempt. A failure counts once attempts have failed for the time of grace. It keeps its
// first text from then on, since errors differ in details such as port numbers.
func (p *Problems) Note(subject string, err error, grace time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f := p.failures[subject]
	switch {
	case err == nil:
		delete(p.failures, subject)
	case f == nil:
		log.Printf("%s: %v; retrying", subject, err)
		f = &failure{since: time.Now()}
		if p.failures == nil {
			p.failures = map[string]*failure{}
		}
		p.failures[subject] = f
	}
	if err != nil && f.text == "" && time.Since(f.since) >= grace {
		f.text = subject + ": " + err.Error()
	}
	var lasting []string
	for _, subject := range slices.Sorted(maps.Keys(p.failures)) {
		if text := p.failures[subject].text; text != "" {
			lasting = append(lasting, text)
		}
	}
	if text := strings.Join(lasting, "; "); text != p.reported {
		p.reported = text
		p.Report(text)
	}
}
