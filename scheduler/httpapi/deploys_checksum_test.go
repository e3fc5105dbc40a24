package httpapi_test

import (
	"context"

	"github.com/perigee-sched/perigee/api"
)

// withChecksumStore lets every URL have the same checksum.
func withChecksumStore(w *world) {
	w.options.ReadChecksum = func(context.Context, string, api.ChecksumRequest) (string, error) {
		return "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08", nil
	}
}
