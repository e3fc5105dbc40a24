package devcluster

import (
	"encoding/json"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	operator "github.com/mesos/mesos-go/api/v1/lib/master"

	"github.com/perigee-sched/perigee/devcluster/model"
	"github.com/perigee-sched/perigee/devcluster/wire"
)

// encodeEvent encodes an event as one record of a stream.
func encodeEvent(event any, format string) []byte {
	var b []byte
	var err error
	if m, ok := event.(message); format == typeProtobuf && ok {
		b, err = m.Marshal()
	} else if e, ok := event.(*operator.Event); ok {
		b, err = json.Marshal(addCheckpointField(wire.Encode(e)))
	} else {
		b, err = wire.Marshal(event)
	}
	if err != nil {
		panic(err) // cannot happen for messages that the model created
	}
	return b
}

// operatorJSON encodes a response of the master's operator API as JSON. It adds fields that mesos-go
// lacks, and empty ones that Mesos does not omit.
func operatorJSON(r *operator.Response) wire.Object {
	o := addCheckpointField(wire.Encode(r))
	for _, section := range []wire.Object{o, child(o, "get_state")} {
		if agents := child(section, "get_agents"); agents != nil {
			for _, list := range []string{"agents", "recovered_agents"} {
				if agents[list] == nil {
					agents[list] = []any{}
				}
			}
		}
		frameworks, _ := child(section, "get_frameworks")["frameworks"].([]any)
		for _, f := range frameworks {
			f.(wire.Object)["offer_constraints"] = wire.Object{}
		}
	}
	return o
}

// addCheckpointField adds the field checkpoint to every agent_info, since mesos-go's message lacks it.
func addCheckpointField(o wire.Object) wire.Object {
	for key, value := range o {
		switch v := value.(type) {
		case wire.Object:
			addCheckpointField(v)
			if key == "agent_info" {
				v["checkpoint"] = true
			}
		case []any:
			for _, e := range v {
				if e, ok := e.(wire.Object); ok {
					addCheckpointField(e)
				}
			}
		}
	}
	return o
}

func child(o wire.Object, name string) wire.Object {
	c, _ := o[name].(wire.Object)
	return c
}

func versionInfo() mesos.VersionInfo {
	v := version()
	date, at, user, sha := v["build_date"].(string), v["build_time"].(float64), v["build_user"].(string),
		v["git_sha"].(string)
	return mesos.VersionInfo{Version: model.Version, BuildDate: &date, BuildTime: &at, BuildUser: &user, GitSHA: &sha}
}
