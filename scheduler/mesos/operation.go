package mesos

import (
	"errors"
	"fmt"
	"slices"

	mesos "github.com/mesos/mesos-go/api/v1/lib"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// operations converts the operations on volumes of one ACCEPT.
func (l *launcher) operations(all []core.VolumeOperation, offers []*offer) ([]mesos.Offer_Operation, error) {
	if len(all) == 0 {
		return nil, nil
	}
	var out []mesos.Offer_Operation
	pools := reservedPools(offers)
	for _, op := range all {
		converted, err := l.operation(op, pools.of(""), pools.of(op.Label.ID))
		if err != nil {
			return nil, fmt.Errorf("%s for volume %s: %w", op.Kind, op.Label.ID, err)
		}
		out = append(out, converted)
	}
	return out, nil
}

// operation converts an operation, and applies it to the pools, since the next one may use its result.
func (l *launcher) operation(op core.VolumeOperation, unreserved, own *resourcePool) (mesos.Offer_Operation, error) {
	switch op.Kind {
	case core.Reserve:
		resources, err := unreserved.allocateWithMount(op.Amounts, op.Mount)
		for i := range resources {
			r := &resources[i]
			r.Role, r.Reservations = nil, []mesos.Resource_ReservationInfo{{
				Type: mesos.Resource_ReservationInfo_DYNAMIC.Enum(), Role: &l.role, Principal: optional(l.principal),
				Labels: encodeLabel(op.Label),
			}}
			own.add(r)
		}
		return mesos.Offer_Operation{Type: mesos.Offer_Operation_RESERVE,
			Reserve: &mesos.Offer_Operation_Reserve{Resources: resources}}, err
	case core.Unreserve:
		resources, err := own.allocateWithMount(op.Amounts, op.Mount)
		return mesos.Offer_Operation{Type: mesos.Offer_Operation_UNRESERVE,
			Unreserve: &mesos.Offer_Operation_Unreserve{Resources: resources}}, err
	case core.Create:
		volume, err := own.allocateDisk(op)
		volume.Disk = &mesos.Resource_DiskInfo{
			Source:      volume.Disk.GetSource(),
			Persistence: &mesos.Resource_DiskInfo_Persistence{ID: op.Label.ID, Principal: optional(l.principal)},
			Volume:      &mesos.Volume{ContainerPath: api.VolumeDir(op.Label.Name), Mode: mesos.RW.Enum()},
		}
		return mesos.Offer_Operation{Type: mesos.Offer_Operation_CREATE,
			Create: &mesos.Offer_Operation_Create{Volumes: []mesos.Resource{volume}}}, err
	case core.Grow, core.Destroy: // below
	}
	volume, err := own.takeVolume(op.Label.ID)
	if err != nil {
		return mesos.Offer_Operation{}, err
	}
	switch op.Kind {
	case core.Grow:
		addition, err := own.allocateDisk(op)
		return mesos.Offer_Operation{Type: mesos.Offer_Operation_GROW_VOLUME,
			GrowVolume: &mesos.Offer_Operation_GrowVolume{Volume: volume, Addition: addition}}, err
	case core.Destroy:
		disk := volume
		disk.Disk = nil
		if volume.Disk.Source != nil {
			disk.Disk = &mesos.Resource_DiskInfo{Source: volume.Disk.Source}
		}
		own.add(&disk)
		return mesos.Offer_Operation{Type: mesos.Offer_Operation_DESTROY,
			Destroy: &mesos.Offer_Operation_Destroy{Volumes: []mesos.Resource{volume}}}, nil
	default:
		return mesos.Offer_Operation{}, errors.New("no such operation")
	}
}

// volumePools has offered resources by the ID of the volume that they are reserved for, and unreserved ones under "".
type volumePools map[string]*resourcePool

func reservedPools(offers []*offer) volumePools {
	pools := volumePools{}
	for _, o := range offers {
		for i := range o.resources {
			r := &o.resources[i]
			if id := volumeOf(r); (id != "" || reservedFor(r) == "*") && r.Revocable == nil && r.ProviderID == nil {
				pools.of(id).add(r)
			}
		}
	}
	return pools
}

func (p volumePools) of(id string) *resourcePool {
	if p[id] == nil {
		p[id] = &resourcePool{scalars: map[string][]portion{}}
	}
	return p[id]
}

// forVolumes returns a pool with the reservations of some volumes, which shares p's ports, and the volumes themselves.
func (p *resourcePool) forVolumes(
	attached []api.AttachedVolume, offers []*offer,
) (own *resourcePool, volumes []mesos.Resource, err error) {
	if len(attached) == 0 {
		return p, nil, nil
	}
	own, pools := &resourcePool{scalars: map[string][]portion{}, ports: p.ports}, reservedPools(offers)
	for _, v := range attached {
		volume, err := pools.of(v.ID).takeVolume(v.ID)
		if err != nil {
			return nil, nil, err
		}
		volumes = append(volumes, volume)
		for name, portions := range pools.of(v.ID).scalars {
			own.scalars[name] = append(own.scalars[name], portions...)
		}
	}
	return own, volumes, nil
}

// allocateWithMount takes amounts out of the pool, and a mount disk unless root is "".
func (p *resourcePool) allocateWithMount(amounts placement.Amounts, root string) ([]mesos.Resource, error) {
	resources, err := p.allocate(amounts, nil)
	if err != nil || root == "" {
		return resources, err
	}
	disk, err := p.takeDisk("mount disk "+root, func(r *mesos.Resource) bool {
		return mountOf(r) == root && !isVolume(r)
	})
	return append(resources, disk), err
}

// allocateDisk returns the disk space of an operation as one resource.
func (p *resourcePool) allocateDisk(op core.VolumeOperation) (mesos.Resource, error) {
	parts, err := p.allocateWithMount(op.Amounts, op.Mount)
	if err != nil {
		return mesos.Resource{}, err
	}
	if op.Mount == "" {
		parts[0].Scalar = &mesos.Value_Scalar{Value: fromMillis(op.Amounts.Disk)}
	}
	return parts[0], nil
}

func (p *resourcePool) takeVolume(id string) (mesos.Resource, error) {
	return p.takeDisk("volume "+id, func(r *mesos.Resource) bool { return r.Disk.GetPersistence().GetID() == id })
}

func (p *resourcePool) takeDisk(name string, match func(*mesos.Resource) bool) (mesos.Resource, error) {
	i := slices.IndexFunc(p.disks, match)
	if i < 0 {
		return mesos.Resource{}, fmt.Errorf("%s is not in the offers", name)
	}
	disk := *p.disks[i]
	p.disks = slices.Delete(p.disks, i, i+1)
	return disk, nil
}
