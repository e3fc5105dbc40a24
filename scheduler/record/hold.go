package record

import "strconv"

// Prefixes of the keys of HoldRequest and HeldMachine.
const (
	PrefixHoldRequest = "holdrequest/"
	PrefixHeldMachine = "heldmachine/"
)

// HoldRequestKey returns the key of a request for an area or, if area is "", for a host.
func HoldRequestKey(host, area string, number uint64) string {
	if area != "" {
		return AreaRequestsPrefix(area) + strconv.FormatUint(number, 10)
	}
	return PrefixHoldRequest + "host/" + host + "/" + strconv.FormatUint(number, 10)
}

// AreaRequestsPrefix returns the prefix of the keys of an area's requests. A value with a slash may share it.
func AreaRequestsPrefix(area string) string { return PrefixHoldRequest + "area/" + area + "/" }

// HeldMachineKey returns the key of a machine's progress under its holds.
func HeldMachineKey(host string) string { return PrefixHeldMachine + host }
