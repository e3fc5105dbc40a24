package doctor

import "context"

// checkSchedulers checks that the other schedulers are reachable, which is needed to forward writes to the leader.
func (d *doctor) checkSchedulers(ctx context.Context) []Finding {
	client, err := d.peerClient()
	if err != nil {
		return nil // reported by an earlier check
	}
	defer client.CloseIdleConnections()
	var findings []Finding
	reachable := 0
	for _, m := range d.members {
		if m.Address == "" || m.Address == d.publicURL {
			continue
		}
		if err := ping(ctx, client, m.Address+healthPath); err != nil {
			findings = append(findings, warning(reachAdvice(err, "api.public_url there"),
				"the scheduler %s, from this machine: %s", m.Address, rootCause(err)))
			continue
		}
		reachable++
	}
	if reachable > 0 {
		findings = append(findings, passed("%d others are reachable", reachable))
	}
	return findings
}
