package netns

import (
	"encoding/binary"
	"net/netip"
)

// The layouts are from RFC 791 (IPv4) and RFC 9293 (TCP).
const (
	headerSize  = 20 // of IPv4 and of TCP, without options
	protocolTCP = 6
	protocolUDP = 17
	flagRST     = 0x04
	flagACK     = 0x10
)

// A flow is one direction of a TCP connection.
type flow struct{ from, to netip.AddrPort }

func (f flow) reverse() flow { return flow{f.to, f.from} }

// A segment is the part of a TCP segment's header that a Network needs.
type segment struct {
	flow    flow
	seq     uint32
	ack     uint32
	flags   byte
	payload int // bytes
}

// destination returns an IPv4 packet's destination, or the zero address for any other packet.
func destination(packet []byte) netip.Addr {
	if len(packet) < headerSize || packet[0]>>4 != 4 {
		return netip.Addr{}
	}
	return netip.AddrFrom4([4]byte(packet[16:]))
}

// destinationPort returns the TCP or UDP port of a packet that has a destination, or 0.
func destinationPort(packet []byte) uint16 {
	start := int(packet[0]&0x0f) * 4
	if packet[9] != protocolTCP && packet[9] != protocolUDP || len(packet) < start+4 {
		return 0
	}
	return binary.BigEndian.Uint16(packet[start+2:])
}

// parseSegment parses a packet that has a destination, and reports whether it is TCP.
func parseSegment(packet []byte) (segment, bool) {
	start := int(packet[0]&0x0f) * 4
	if packet[9] != protocolTCP || len(packet) < start+headerSize {
		return segment{}, false
	}
	tcp := packet[start:]
	from := netip.AddrPortFrom(netip.AddrFrom4([4]byte(packet[12:])), binary.BigEndian.Uint16(tcp))
	to := netip.AddrPortFrom(destination(packet), binary.BigEndian.Uint16(tcp[2:]))
	return segment{
		flow: flow{from, to}, seq: binary.BigEndian.Uint32(tcp[4:]), ack: binary.BigEndian.Uint32(tcp[8:]),
		flags: tcp[13], payload: len(tcp) - int(tcp[12]>>4)*4,
	}, true
}

// rejection returns the RST that a closed port would send in response to the segment.
func (s segment) rejection() []byte {
	if s.flags&flagACK == 0 { // a SYN
		return resetPacket(s.flow.reverse(), 0, s.seq+1, flagRST|flagACK)
	}
	return resetPacket(s.flow.reverse(), s.ack, 0, flagRST)
}

// resetPacket returns an RST segment. Its receiver accepts it if seq is the next that it expects.
func resetPacket(f flow, seq, ack uint32, flags byte) []byte {
	packet := make([]byte, 2*headerSize)
	ip, tcp := packet[:headerSize], packet[headerSize:]
	ip[0] = 0x45 // version and header length
	ip[3] = byte(len(packet))
	ip[8] = 64 // TTL
	ip[9] = protocolTCP
	copy(ip[12:], f.from.Addr().AsSlice())
	copy(ip[16:], f.to.Addr().AsSlice())
	binary.BigEndian.PutUint16(ip[10:], checksum(0, ip))
	binary.BigEndian.PutUint16(tcp, f.from.Port())
	binary.BigEndian.PutUint16(tcp[2:], f.to.Port())
	binary.BigEndian.PutUint32(tcp[4:], seq)
	binary.BigEndian.PutUint32(tcp[8:], ack)
	tcp[12], tcp[13] = headerSize/4<<4, flags
	// TCP's checksum also covers the addresses, which precede it here, the protocol and its length.
	binary.BigEndian.PutUint16(tcp[16:], checksum(protocolTCP+headerSize, packet[12:]))
	return packet
}

// checksum returns the Internet checksum (RFC 1071) of sum and an even number of bytes.
func checksum(sum uint32, data []byte) uint16 {
	for ; len(data) > 0; data = data[2:] {
		sum += uint32(binary.BigEndian.Uint16(data))
	}
	for sum > 0xffff {
		sum = sum&0xffff + sum>>16
	}
	return ^uint16(sum)
}
