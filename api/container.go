package api

import (
	"maps"
	"net/netip"
	"path"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// Containerizer is the part of a Mesos agent that starts a container.
type Containerizer string

// The containerizers.
const (
	ContainerizerMesos  Containerizer = "mesos"  // Mesos's own
	ContainerizerDocker Containerizer = "docker" // the agent's Docker engine
)

// DNS has settings for /etc/resolv.conf. Each list that is set replaces that of the agent.
type DNS struct {
	Servers []string `json:"servers,omitempty" otherwise:"nameservers" mask:"none"` // IP addresses of name servers
	Search  []string `json:"search,omitempty" otherwise:"searches" mask:"none"`     // search domains
	Options []string `json:"options,omitempty" mask:"none"`                         // resolver options, such as ndots:2
}

// Ulimit is a resource limit of a task's processes, in the unit of setrlimit(2). -1 means unlimited.
type Ulimit struct {
	Soft *int `json:"soft" alone:"true"` // the limit that applies
	Hard *int `json:"hard,omitempty"`    // how far a process may raise it; by default the same as soft
}

// ulimitNames omits nice and rtprio, with which a task could starve others.
var ulimitNames = strings.Fields("as core cpu data fsize locks memlock msgqueue nofile nproc sigpending stack")

// capabilityNames lists the capabilities of Linux by number.
var capabilityNames = strings.Fields(`CHOWN DAC_OVERRIDE DAC_READ_SEARCH FOWNER FSETID KILL SETGID SETUID SETPCAP
	LINUX_IMMUTABLE NET_BIND_SERVICE NET_BROADCAST NET_ADMIN NET_RAW IPC_LOCK IPC_OWNER SYS_MODULE SYS_RAWIO SYS_CHROOT
	SYS_PTRACE SYS_PACCT SYS_ADMIN SYS_BOOT SYS_NICE SYS_RESOURCE SYS_TIME SYS_TTY_CONFIG MKNOD LEASE AUDIT_WRITE
	AUDIT_CONTROL SETFCAP MAC_OVERRIDE MAC_ADMIN SYSLOG WAKE_ALARM BLOCK_SUSPEND AUDIT_READ PERFMON BPF
	CHECKPOINT_RESTORE`)

// ParseCapability returns the plain name and the number of a Linux capability, or "" and -1. As in Docker, case and the
// prefix CAP_ do not matter.
func ParseCapability(text string) (name string, number int) {
	name = strings.TrimPrefix(strings.ToUpper(text), "CAP_")
	if number = slices.Index(capabilityNames, name); number < 0 {
		return "", -1
	}
	return name, number
}

var defaultCapabilities = strings.Fields(`AUDIT_WRITE CHOWN DAC_OVERRIDE FOWNER FSETID KILL NET_BIND_SERVICE SETFCAP
	SETGID SETPCAP SETUID SYS_CHROOT`)

// IsDefaultCapability reports whether root has a capability in every image, unless the job drops it.
func IsDefaultCapability(text string) bool {
	name, _ := ParseCapability(text)
	return slices.Contains(defaultCapabilities, name)
}

const (
	maxHostName   = 64 // Linux's HOST_NAME_MAX
	maxDomainName = 253
	maxDNSEntries = 32
)

var (
	dnsOption  = lazyregexp.New(`^[a-z][a-z0-9_-]{0,63}(:[0-9]{1,9})?$`)
	hostName   = lazyregexp.New(`^[A-Za-z0-9_][A-Za-z0-9_.-]*$`)
	devicePath = lazyregexp.New(`^/dev/[A-Za-z0-9_./-]+$`)
)

// checkContainer checks the settings of a task's container.
func (p *problems) checkContainer(s Spec) {
	p.checkUlimits(s.Ulimits)
	if s.Image == "" {
		const reason = "the job has no image"
		p.forbid(s.Containerizer != "", "containerizer", reason)
		p.forbid(s.ReadOnlyRoot, "read_only_root", reason)
		p.forbid(s.ShmSize != 0, "shm_size", reason)
		p.forbid(len(s.ExtraHosts) > 0, "extra_hosts", reason)
		p.forbid(len(s.Capabilities) > 0, "capabilities", reason)
		p.forbid(len(s.Devices) > 0, "devices", reason)
		p.forbid(s.Privileged, "privileged", reason)
		p.forbid(s.Init, "init", reason)
		p.forbid(s.Hostname != "", "hostname", reason)
		p.forbid(s.DNS != nil, "dns", reason)
		p.forbid(len(s.DropCapabilities) > 0, "drop_capabilities", reason)
		p.forbid(s.Isolation == IsolationShared, "isolation", reason+" to share")
		return
	}
	p.checkEnum("containerizer", string(s.Containerizer), string(ContainerizerMesos), string(ContainerizerDocker))
	if s.ShmSize != 0 {
		p.checkBytes("shm_size", s.ShmSize, MiB, 64*TiB)
	}
	p.checkExtraHosts(s.ExtraHosts)
	if s.Hostname != "" {
		p.checkHostName("hostname", s.Hostname, maxHostName)
	}
	if s.DNS != nil {
		p.checkDNS(s.DNS)
	}
	p.checkPrivileges(s)
	p.checkDroppedCapabilities(s)
}

func (p *problems) checkHostName(at, name string, limit int) {
	if len(name) > limit || !hostName().MatchString(name) {
		p.add(at, name, "%q is not a host name: it must be up to %d letters, digits, _, . and -",
			strict.Shorten(name), limit)
	}
}

func (p *problems) checkDNS(d *DNS) {
	for i, server := range d.Servers[:p.checkCount("dns.servers", len(d.Servers), maxDNSEntries)] {
		if address, err := netip.ParseAddr(server); err != nil || address.Zone() != "" {
			p.add(strict.Index("dns.servers", i), server, "%q is not an IP address, such as 10.0.0.2",
				strict.Shorten(server))
		}
	}
	for i, domain := range d.Search[:p.checkCount("dns.search", len(d.Search), maxDNSEntries)] {
		if domain != "." { // no search domains
			p.checkHostName(strict.Index("dns.search", i), domain, maxDomainName)
		}
	}
	for i, option := range d.Options[:p.checkCount("dns.options", len(d.Options), maxDNSEntries)] {
		if !dnsOption().MatchString(option) {
			p.add(strict.Index("dns.options", i), option, "%q is not a resolver option, such as ndots:2 or rotate",
				strict.Shorten(option))
		}
	}
}

func (p *problems) checkDroppedCapabilities(s Spec) {
	const at = "drop_capabilities"
	p.forbid(s.Privileged && len(s.DropCapabilities) > 0, at, "a privileged container has all capabilities")
	for i, text := range s.DropCapabilities[:p.checkCount(at, len(s.DropCapabilities), len(capabilityNames))] {
		if name, _ := ParseCapability(text); name == "" && !strings.EqualFold(text, "ALL") {
			p.add(strict.Index(at, i), text, "%q is not ALL or a Linux capability, such as CHOWN%s",
				strict.Shorten(text), didYouMean(strings.ToUpper(text), capabilityNames))
		}
	}
}

func (p *problems) checkUlimits(limits map[string]Ulimit) {
	names := slices.Sorted(maps.Keys(limits))
	for _, name := range names[:p.checkCount("ulimits", len(names), len(ulimitNames))] {
		switch at, l := strict.Join("ulimits", name), limits[name]; {
		case !slices.Contains(ulimitNames, name):
			p.add(at, name, "%q is not known: it must be %s", strict.Shorten(name), orList(ulimitNames))
		case l.Soft == nil:
			p.add(at+".soft", nil, "is missing: write a number, or -1 for unlimited")
		case *l.Soft < -1 || l.Hard != nil && *l.Hard < -1:
			p.add(at, nil, "is negative: only -1 is allowed, for unlimited")
		case l.Hard != nil && uint64(*l.Soft) > uint64(*l.Hard):
			p.add(at+".soft", *l.Soft, "is more than the hard limit, %d", *l.Hard)
		case name == "nofile" && (*l.Soft == -1 || l.Hard != nil && *l.Hard == -1):
			p.add(at, nil, "cannot be unlimited on Linux: write a number, such as 1048576")
		}
	}
}

func (p *problems) checkExtraHosts(hosts map[string]string) {
	for _, name := range slices.Sorted(maps.Keys(hosts))[:p.checkCount("extra_hosts", len(hosts), 100)] {
		at := strict.Join("extra_hosts", name)
		p.checkHostName(at, name, maxDomainName)
		if address, err := netip.ParseAddr(hosts[name]); err != nil || address.Zone() != "" {
			p.add(at, hosts[name], "%q is not an IP address: write it as {db.internal: 10.0.0.5}",
				strict.Shorten(hosts[name]))
		}
	}
}

func (p *problems) checkPrivileges(s Spec) {
	const escapes = "the task could leave network: none with it"
	p.forbid(s.Privileged && s.Network == NetworkNone, "privileged", escapes)
	for i, text := range s.Capabilities[:p.checkCount("capabilities", len(s.Capabilities), len(capabilityNames))] {
		at := strict.Index("capabilities", i)
		switch name, _ := ParseCapability(text); name {
		case "":
			p.add(at, text, "%q is not a Linux capability, such as NET_RAW%s",
				strict.Shorten(text), didYouMean(strings.ToUpper(text), capabilityNames))
		case "SYS_ADMIN", "NET_ADMIN", "SYS_PTRACE":
			p.forbid(s.Network == NetworkNone, at, escapes)
		}
	}
	for i, device := range s.Devices[:p.checkCount("devices", len(s.Devices), 32)] {
		if len(device) > 1024 || !devicePath().MatchString(device) || path.Clean(device) != device {
			p.add(strict.Index("devices", i), device, "%q is not the path of a device, such as /dev/fuse",
				strict.Shorten(device))
		}
	}
}
