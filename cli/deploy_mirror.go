package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/plain"
)

// printCopyProgress prints a line for each image that a write waits for, and keeps waiting. With JSON output, stderr is
// reserved for the error.
func (o *output) printCopyProgress(copies []api.CopyProgress) bool {
	if o.isJSON() {
		return true
	}
	for _, p := range copies {
		name, _, _ := strings.Cut(p.Image, "@")
		fmt.Fprintf(o.Err, "copying %s to the mirror: %s\n", plain.Line(name), p)
	}
	return true
}

// isCopyTimeout reports whether --timeout ended the wait for a copy.
func isCopyTimeout(err error) bool {
	p, ok := errors.AsType[*api.Problem](err)
	return ok && len(p.Copying) > 0 && errors.Is(err, context.DeadlineExceeded)
}
