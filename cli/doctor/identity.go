package doctor

import (
	"context"
)

// checkIdentity reports the leader's status of the issuer, and compares its URL with this configuration.
func (d *doctor) checkIdentity(ctx context.Context) []Finding {
	url := d.Config.Identity.Issuer
	if url == "" || !d.schedulerRunning {
		return nil
	}
	c, err := d.apiClient()
	if err != nil {
		return nil // reported with the API
	}
	switch issuer, err := c.Issuer(ctx); {
	case err != nil:
		return []Finding{warning("run `perigee identity show`", "the issuer's status cannot be read: %v", err)}
	case issuer.URL != url:
		return []Finding{failed("set the same identity.issuer on all schedulers, and restart them",
			"identity.issuer is %s here, but %q at the leader", url, issuer.URL)}
	case issuer.Problem != "":
		return []Finding{failed("see docs/users/identity.md", "%s", issuer.Problem)}
	case issuer.Unreachable != "":
		return []Finding{warning("serve the files of `perigee identity export` there, or give verifiers the keys",
			"the leader cannot read the keys at identity.issuer: %s", issuer.Unreachable)}
	}
	return []Finding{passed("the leader can sign identity tokens for %s", url)}
}
