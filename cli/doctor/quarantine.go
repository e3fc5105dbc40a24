package doctor

import (
	"context"
	"fmt"
	"slices"
)

// checkQuarantines warns of quarantined objects.
func (d *doctor) checkQuarantines(ctx context.Context) []Finding {
	if slices.Contains(d.failedChecks, "journal") {
		return nil
	}
	items, err := listRecords(ctx, d, d.readJournal(ctx).quarantines, "/v1/quarantines")
	if err != nil {
		return []Finding{passed("not checked (%v): `perigee quarantine list` lists what is quarantined", err)}
	}
	var found []Finding
	for _, q := range items {
		advice := fmt.Sprintf("look for the cause in the leader's log, then run `%s`", q.Kind.ReleaseCommand(q.Name))
		found = append(found, warning(advice, "%s %s is quarantined: %s", q.Kind, q.Name, q.Reason))
	}
	return found
}
