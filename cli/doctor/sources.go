package doctor

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
)

// sourcesTimeout is well above the time that a scheduler waits for its checks.
const sourcesTimeout = 20 * time.Second

// checkSources has the leader check the images and artifacts of current deploys, since it keeps to the stores' rate
// limits. Without it, the journal has the last results.
func (d *doctor) checkSources(ctx context.Context) (findings []Finding) {
	if slices.Contains(d.failedChecks, "journal") {
		return nil
	}
	report, err := d.requestSourceCheck(ctx)
	if err != nil {
		return d.recordedSources(ctx, err)
	}
	for _, line := range report.Warnings {
		findings = append(findings, warning("see docs/users/sources.md before you drain agents", "%s", line))
	}
	if total := report.Readable + report.Gone + report.Unknown + report.Pending; total > 0 {
		findings = append(findings, passed("checked %d images and artifacts: %d readable, %d gone, %d unknown",
			total, report.Readable, report.Gone, report.Unknown+report.Pending))
	}
	return findings
}

func (d *doctor) requestSourceCheck(ctx context.Context) (*api.SourceReport, error) {
	if !d.schedulerRunning {
		return nil, errors.New("no scheduler runs here")
	}
	peer, err := d.peerClient()
	if err != nil {
		return nil, err
	}
	defer peer.CloseIdleConnections()
	peer.Timeout = sourcesTimeout
	report := new(api.SourceReport)
	return report, d.requestJSON(ctx, peer, http.MethodPost, "/v1/sources/check", report)
}

// recordedSources reports the losses in the journal. cause is why nothing was checked now.
func (d *doctor) recordedSources(ctx context.Context, cause error) (findings []Finding) {
	jobs := d.readJournal(ctx).jobsWithSources
	for _, key := range slices.Sorted(maps.Keys(jobs)) {
		job := jobs[key]
		for _, check := range job.Sources {
			if check.Problem != "" {
				findings = append(findings,
					warning("`perigee status "+job.Key+"` shows the remedy", "%s: %s", job.Key, check.Problem))
				break
			}
		}
	}
	if d.schedulerRunning || len(jobs) > 0 {
		findings = append(findings,
			passed("not checked now (%v): `perigee status` shows the hourly check's problems", cause))
	}
	return findings
}
