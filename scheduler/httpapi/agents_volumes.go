package httpapi

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// VolumePath names a persistent volume.
type VolumePath struct {
	Volume string `path:"volume" maxLength:"64" doc:"ID of the volume"`
}

func (p VolumePath) notFound() *problem {
	return newProblem(http.StatusNotFound, "there is no volume %s", p.Volume).withKind("not-found")
}

// volumeHandlers handles operations on persistent volumes.
type volumeHandlers struct{ *handlerDeps }

type listVolumesInput struct {
	ReadParams
	Paging
	Job   string `query:"job" doc:"Pattern of jobs: shop/prod/*"`
	Host  string `query:"host" doc:"Host name of the agent"`
	State string `query:"state" enum:"creating,ready,orphaned,unreachable,lost,removing" doc:"State of the volumes"`
}

func (s volumeHandlers) listVolumes(
	ctx context.Context, v *engine.View, in *listVolumesInput,
) (*opResponse[api.Page[api.PersistentVolume]], error) {
	jobs, err := jobGlob(in.Job)
	if err != nil {
		return nil, err
	}
	c, actions := callerOf(ctx), s.newActionFinder(ctx, v)
	return page(in.Paging, func(from string, yield func(string, *record.Volume) bool) {
		// Filtered here, since a cursor names a job.
		v.Volumes(from, func(r *record.Volume) bool { return !c.sees(r.Job) || yield(r.Job+"/"+r.Id, r) })
	}, func(r *record.Volume) (api.PersistentVolume, bool) {
		if !jobs(r.Job) || !isUnsetOr(in.Host, r.Host) || !isUnsetOr(in.State, string(r.Status())) {
			return api.PersistentVolume{}, false
		}
		out := volumeOf(v, r)
		out.Actions = actions.ofVolume(r)
		return out, true
	})
}

type getVolumeInput struct {
	ReadParams
	VolumePath
}

func (s volumeHandlers) getVolume(
	ctx context.Context, v *engine.View, in *getVolumeInput,
) (*opResponse[api.PersistentVolume], error) {
	if r := v.Volume(in.Volume); r != nil {
		out := reply(volumeOf(v, r))
		out.Body.Actions = s.newActionFinder(ctx, v).ofVolume(r)
		return out, nil
	}
	return nil, in.notFound()
}

// VolumeChange names a volume, and confirms a change of it.
type VolumeChange struct {
	VolumePath
	Confirm string `query:"confirm" maxLength:"255" doc:"Job of the volume, as team/stage/name, to confirm the request"`
}

func (s volumeHandlers) abandonVolume(ctx context.Context, in *VolumeChange) (*opResponse[api.Changed], error) {
	return s.executeConfirmed(ctx, in, core.AbandonVolume{ID: in.Volume})
}

type reattachVolumeInput struct {
	VolumeChange
	Host string `query:"host" maxLength:"255" doc:"Host name of the machine to use, if the volume has copies"`
}

func (s volumeHandlers) reattachVolume(ctx context.Context, in *reattachVolumeInput) (*opResponse[api.Changed], error) {
	return s.executeConfirmed(ctx, &in.VolumeChange, core.ReattachVolume{ID: in.Volume, Host: in.Host})
}

func (s volumeHandlers) acceptVolume(ctx context.Context, in *VolumeChange) (*opResponse[api.Changed], error) {
	return s.executeConfirmed(ctx, in, core.AcceptVolume{ID: in.Volume})
}

type removeVolumeInput struct {
	VolumeChange
	Force bool `query:"force" doc:"Erase the disk without verifying that it has the volume's data"`
}

func (s volumeHandlers) removeVolume(ctx context.Context, in *removeVolumeInput) (*opResponse[api.Changed], error) {
	if in.Force {
		if p := callerOf(ctx).requireGrant(access.Grant{Role: access.Operator, Team: access.AllTeams}); p != nil {
			p.Detail += "; Mesos erases a whole mount disk, whichever one is mounted at that path"
			return nil, p
		}
	}
	return s.executeConfirmed(ctx, &in.VolumeChange, core.RemoveVolume{ID: in.Volume, Force: in.Force})
}

func (s volumeHandlers) forgetVolume(ctx context.Context, in *VolumeChange) (*opResponse[api.Changed], error) {
	return s.executeConfirmed(ctx, in, core.RemoveVolume{ID: in.Volume, Forget: true})
}

func (s volumeHandlers) executeConfirmed(
	ctx context.Context, in *VolumeChange, op core.Op,
) (*opResponse[api.Changed], error) {
	switch r := s.Scheduler.View().Volume(in.Volume); {
	case r == nil:
		return nil, in.notFound()
	case in.Confirm != r.Job:
		return nil, invalidInput("query.confirm", in.Confirm,
			"must be %s, the job of the volume, to confirm the request", r.Job)
	}
	return s.executeChange(ctx, op)
}

func volumeOf(v *engine.View, r *record.Volume) api.PersistentVolume {
	out := api.PersistentVolume{
		ID: r.Id, Job: r.Job, Instance: int(r.Instance), Name: r.Name, State: r.Status(),
		Size: placement.BytesOf(r.Size), Disk: api.DiskRoot, Mount: r.Mount, Agent: r.Agent, Host: r.Host,
		Reserved: resources(placement.ReservedWith(r)), Orphaned: r.Orphaned, Abandoned: r.Abandoned,
		Problem: r.Trouble(), CreatedAt: millis(r.CreatedAt), Usage: r.Usage(time.Now()),
		Copies: r.CopyHosts(), Rivals: r.Rivals, UnknownDeploy: int(r.Openings.GetUnknown().GetDeploy()),
	}
	if r.Mount != "" {
		out.Disk = api.DiskMount
	}
	if t := v.Task(r.Task); t != nil && !t.State.Terminal() {
		out.Task = t.Id
	}
	return out
}

// volumeUsedBy returns a volume of a task, or nil.
func volumeUsedBy(v *engine.View, t *record.Task) (found *record.Volume) {
	v.JobVolumes(t.Job, func(r *record.Volume) bool {
		if r.Task == t.Id {
			found = r
		}
		return found == nil
	})
	return found
}

// volumesOn returns the first volumes on some machines.
func volumesOn(v *engine.View, hosts []string) (all []api.PersistentVolume) {
	sorted := slices.Sorted(slices.Values(hosts))
	v.Volumes("", func(r *record.Volume) bool {
		if _, ok := slices.BinarySearch(sorted, r.Host); ok && !r.IsLeaving() {
			all = append(all, volumeOf(v, r))
		}
		return len(all) < defaultPageItems
	})
	return all
}
