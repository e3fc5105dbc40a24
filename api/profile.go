package api

import "time"

// ProfileKind is a kind of Go runtime profile that a scheduler can take of itself.
type ProfileKind struct {
	Name string
	// Default and Max are how long the profile records. They are 0 for a snapshot.
	Default, Max time.Duration
}

// ProfileKinds returns all kinds of profiles.
func ProfileKinds() []ProfileKind {
	return []ProfileKind{
		{Name: "cpu", Default: 30 * time.Second, Max: 5 * time.Minute},
		{Name: "heap"},
		{Name: "allocs"},
		{Name: "goroutine"},
		{Name: "trace", Default: time.Second, Max: 10 * time.Second}, // megabytes a second, held in memory
	}
}
