package resolve

import (
	"fmt"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/urlexpiry"
)

// expiryWarnings warns of the artifacts whose URLs expire. It names their fields, since the URLs are secrets.
func expiryWarnings(spec *api.Spec, now time.Time) (warnings []string) {
	seen := map[string]bool{}
	for prefix, program := range spec.Programs() {
		for i, a := range program.Artifacts {
			at, expires := urlexpiry.Of(a.URI)
			if !expires || seen[a.URI] {
				continue
			}
			seen[a.URI] = true
			verb := "expires"
			if at.Before(now) {
				verb = "expired"
			}
			warnings = append(warnings, fmt.Sprintf(
				"%sartifacts[%d].uri is a presigned URL that %s at %s; from then on, "+
					"tasks start only on agents that have cached it: use s3://, or a URL with a stored login",
				prefix, i, verb, at.Format(time.RFC3339)))
		}
	}
	return warnings
}
