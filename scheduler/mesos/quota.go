package mesos

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/perigee-sched/perigee/internal/libprocess"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// rolesResponse is a master's response to /roles. Before Mesos 1.9, a quota had no separate limit: the guarantee was
// the limit, and resources held the usage.
type rolesResponse struct {
	Roles []struct {
		Name      string
		Resources map[string]any
		Quota     *struct{ Guarantee, Limit, Consumed map[string]any }
	}
}

// quotas returns the limits of the framework's roles, if there are any.
func (d *Driver) quotas(ctx context.Context, address string, f *FrameworkOptions) ([]placement.Quota, error) {
	roles, err := d.roles(ctx, address)
	if err != nil {
		return nil, err
	}
	found := quotasOf(roles, f.Role)
	for _, name := range f.FurtherRoles {
		for _, q := range quotasOf(roles, name) {
			q.IsFurther = true
			found = append(found, q)
		}
	}
	return found, nil
}

func (d *Driver) roles(ctx context.Context, address string) (*rolesResponse, error) {
	var roles rolesResponse
	return &roles, d.getJSON(ctx, address, "/roles", &roles)
}

// getJSON reads one of the master's endpoints outside its operator API.
func (d *Driver) getJSON(ctx context.Context, address, path string, into any) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+path, nil)
	if err != nil {
		return err
	}
	resp, err := d.do(request)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if r := libprocess.ParseRejection(resp, "", "view_roles"); r != nil {
		return fmt.Errorf("the master rejects %s: %w", path, r)
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s returned %s", path, resp.Status)
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxOperatorResponse)).Decode(into); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

func quotasOf(roles *rolesResponse, role string) (found []placement.Quota) {
	for _, r := range roles.Roles {
		if r.Name != role || r.Quota == nil {
			continue
		}
		limit, used := r.Quota.Limit, r.Quota.Consumed
		if used == nil {
			limit, used = r.Quota.Guarantee, r.Resources
		}
		for _, name := range []string{"cpus", "mem", "disk", "gpus"} {
			if quota, ok := limit[name].(float64); ok {
				consumed, _ := used[name].(float64)
				found = append(found, placement.Quota{
					Role: role, Resource: name, Limit: toMillis(quota), Used: toMillis(consumed),
				})
			}
		}
	}
	return found
}
