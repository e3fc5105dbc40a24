package steps

import "fmt"

// ScaleWarnings warns if scaling stops a ready instance and keeps one that is not ready.
func ScaleWarnings(from, to int, isReady func(instance int) bool) []string {
	kept, stopsReady := 0, false
	for i := range from {
		switch {
		case !isReady(i):
		case i < to:
			kept++
		default:
			stopsReady = true
		}
	}
	if !stopsReady || kept == to {
		return nil
	}
	return []string{fmt.Sprintf(
		"scaling down leaves %d of %d instances ready: the highest instances stop, even if they are the ready ones",
		kept, to)}
}
