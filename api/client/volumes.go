package client

import (
	"context"
	"net/http"
	"net/url"

	"github.com/perigee-sched/perigee/api"
)

const volumesPath = "/v1/volumes"

// VolumeFilter selects persistent volumes.
type VolumeFilter struct {
	Job    string // pattern: shop/prod/*
	Host   string
	State  api.VolumeState
	Limit  int
	Cursor string
}

// Volumes lists persistent volumes by job, including those of removed jobs.
func (c *Client) Volumes(ctx context.Context, f VolumeFilter) (*api.Page[api.PersistentVolume], error) {
	q := listQuery(f.Limit, f.Cursor)
	setParam(q, "job", f.Job)
	setParam(q, "host", f.Host)
	setParam(q, "state", string(f.State))
	return get[api.Page[api.PersistentVolume]](ctx, c, volumesPath, q)
}

// Volume returns a persistent volume.
func (c *Client) Volume(ctx context.Context, id string) (*api.PersistentVolume, error) {
	return get[api.PersistentVolume](ctx, c, volumePath(id), nil)
}

// AbandonVolume gives up the volumes of an instance, which then starts with empty ones. Their data is kept. job must be
// the volume's, as a confirmation.
func (c *Client) AbandonVolume(ctx context.Context, id, job string, o WriteOptions) (*api.Changed, error) {
	return c.changeVolume(ctx, http.MethodPost, volumePath(id)+"/abandon", job, o)
}

// ReattachVolume undoes AbandonVolume. The volumes that the instance has got since are abandoned in turn.
func (c *Client) ReattachVolume(ctx context.Context, id, job string, o WriteOptions) (*api.Changed, error) {
	return c.ReattachVolumeOn(ctx, id, job, "", o)
}

// ReattachVolumeOn chooses the machine of a volume that has copies.
func (c *Client) ReattachVolumeOn(ctx context.Context, id, job, host string, o WriteOptions) (*api.Changed, error) {
	query := url.Values{"confirm": {job}}
	setParam(query, "host", host)
	r := request{method: http.MethodPost, path: volumePath(id) + "/reattach", query: query}
	return writeAs[api.Changed](ctx, c, r, o)
}

// AcceptVolume lets the job's spec start on the volumes of an instance, although an unknown deploy has opened them.
func (c *Client) AcceptVolume(ctx context.Context, id, job string, o WriteOptions) (*api.Changed, error) {
	return c.changeVolume(ctx, http.MethodPost, volumePath(id)+"/accept", job, o)
}

// RemoveVolume has a volume destroyed with its data, once a task has verified its disk. job must be the volume's, as a
// confirmation.
func (c *Client) RemoveVolume(ctx context.Context, id, job string, o WriteOptions) (*api.Changed, error) {
	return c.changeVolume(ctx, http.MethodDelete, volumePath(id), job, o)
}

// ForceRemoveVolume is like RemoveVolume, but erases the disk without verifying it.
func (c *Client) ForceRemoveVolume(ctx context.Context, id, job string, o WriteOptions) (*api.Changed, error) {
	query := url.Values{"confirm": {job}, "force": {"true"}}
	return writeAs[api.Changed](ctx, c, request{method: http.MethodDelete, path: volumePath(id), query: query}, o)
}

// ForgetVolume is like RemoveVolume for a machine that is gone for good. It erases nothing.
func (c *Client) ForgetVolume(ctx context.Context, id, job string, o WriteOptions) (*api.Changed, error) {
	return c.changeVolume(ctx, http.MethodPost, volumePath(id)+"/forget", job, o)
}

func (c *Client) changeVolume(ctx context.Context, method, path, job string, o WriteOptions) (*api.Changed, error) {
	return writeAs[api.Changed](ctx, c, request{method: method, path: path, query: url.Values{"confirm": {job}}}, o)
}

func volumePath(id string) string { return volumesPath + "/" + url.PathEscape(id) }
