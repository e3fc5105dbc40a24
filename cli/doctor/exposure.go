package doctor

import (
	"context"
	"net"
	"net/url"
	"slices"
	"strconv"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/exposure"
	"github.com/perigee-sched/perigee/scheduler/store/storage"
)

// checkExposure reports what is open to the network without permission. That keeps only a new cluster from starting.
func (d *doctor) checkExposure(ctx context.Context) []Finding {
	if slices.Contains(d.failedChecks, "journal") {
		return nil // it is not known whether the cluster is new
	}
	records := d.readJournal(ctx)
	isNew := records.cluster == nil && (records.err == nil || storage.IsMissing(records.err))
	var findings []Finding
	for _, e := range exposure.Find(d.Config, records.cluster) {
		if isNew {
			findings = append(findings, failed(exposure.Advice(e.Choices), "a new cluster does not start: %s", e.Problem))
		} else {
			findings = append(findings, warning(exposure.Advice(e.Choices), "%s", e.Problem))
		}
	}
	if len(findings) == 0 && records.err != nil {
		return d.exposuresOfScheduler(ctx)
	}
	return findings
}

// exposuresOfScheduler asks the running scheduler, which has locked its journal. Only admins get its exposures.
func (d *doctor) exposuresOfScheduler(ctx context.Context) (findings []Finding) {
	client, err := d.peerClient()
	if err != nil || !d.schedulerRunning {
		return nil // checkPublicURL reports the error
	}
	defer client.CloseIdleConnections()
	var summary api.Summary
	_ = d.getJSON(ctx, client, "/v1/summary", &summary) // other checks report a missing token
	for _, a := range summary.Attention {
		if a.Reason.IsForAdmins() {
			findings = append(findings, warning(a.Diagnosis.NextStep, "%s", a.Diagnosis.Cause))
		}
	}
	return findings
}

// setURLs sets the URLs of an API that listens on address. The doctor sends no token beyond loopback that the scheduler
// might refuse.
func (d *doctor) setURLs(address net.Addr) {
	d.publicURL = d.Config.API.URL(address)
	d.url = d.publicURL
	tcp, isTCP := address.(*net.TCPAddr)
	u, err := url.Parse(d.publicURL)
	if isTCP && err == nil && tcp.IP.IsUnspecified() && exposure.RestrictsAPI(d.Config, nil) {
		u.Scheme, u.Host = "http", net.JoinHostPort("127.0.0.1", strconv.Itoa(tcp.Port))
		d.url = u.String()
	}
}
