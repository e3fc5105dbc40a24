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

// quotas returns the limits of the framework's role, if there are any.
func (d *Driver) quotas(ctx context.Context, address string) ([]placement.Quota, error) {
	roles, err := d.roles(ctx, address)
	if err != nil {
		return nil, err
	}
	return quotasOf(roles, d.o.Framework.Role), nil
}

func (d *Driver) roles(ctx context.Context, address string) (*rolesResponse, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/roles", nil)
	if err != nil {
		return nil, err
	}
	resp, err := d.do(request)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if r := libprocess.ParseRejection(resp, "", "view_roles"); r != nil {
		return nil, fmt.Errorf("the master rejects /roles: %w", r)
	}
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("/roles returned %s", resp.Status)
	}
	var roles rolesResponse
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxOperatorResponse)).Decode(&roles); err != nil {
		return nil, fmt.Errorf("/roles: %w", err)
	}
	return &roles, nil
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
