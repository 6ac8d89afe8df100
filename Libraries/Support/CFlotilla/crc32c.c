#include "CFlotilla.h"

#include <string.h>

#if defined(__aarch64__) && defined(__linux__)
#include <sys/auxv.h>
#ifndef HWCAP_CRC32
#define HWCAP_CRC32 (1 << 7)
#endif
#endif

// The reflected Castagnoli polynomial of RFC 3720.
#define POLYNOMIAL 0x82f63b78u

static uint32_t table[8][256];
static bool has_instruction;

// The instruction takes three cycles, and a new one can begin in each. So long input is summed in three lanes of this
// many bytes at a time.
#define LANE 1024
// What each byte of a state becomes after a lane of zeros. The checksum is linear, so this joins the lanes.
static uint32_t after_lane[4][256];

static inline uint32_t skip_lane(uint32_t state) {
    return after_lane[0][state & 0xff] ^ after_lane[1][(state >> 8) & 0xff] ^ after_lane[2][(state >> 16) & 0xff] ^
           after_lane[3][state >> 24];
}

static inline uint64_t word_at(const uint8_t *bytes) {
    uint64_t word;
    memcpy(&word, bytes, 8);
    return word;
}

// Sets all these before main runs, so that no caller has to check or lock. Each command takes a dozen checksums.
__attribute__((constructor)) static void prepare(void) {
    has_instruction = flotilla_crc32c_hardware_available();
    for (uint32_t value = 0; value < 256; value++) {
        uint32_t crc = value;
        for (int bit = 0; bit < 8; bit++) crc = (crc & 1) ? (crc >> 1) ^ POLYNOMIAL : crc >> 1;
        table[0][value] = crc;
    }
    for (int slice = 1; slice < 8; slice++)
        for (int value = 0; value < 256; value++)
            table[slice][value] = (table[slice - 1][value] >> 8) ^ table[0][table[slice - 1][value] & 0xff];
    static const uint8_t zeros[LANE];
    for (int bit = 0; bit < 32; bit++) {
        uint32_t moved = ~flotilla_crc32c_table(~(1u << bit), zeros, LANE);
        for (int value = 0; value < 256; value++)
            if (value >> (bit % 8) & 1) after_lane[bit / 8][value] ^= moved;
    }
}

uint32_t flotilla_crc32c_table(uint32_t crc, const void *bytes, size_t count) {
    const uint8_t *next = bytes;
    uint32_t state = ~crc;
    while (count >= 8) {
        uint32_t low = state ^ ((uint32_t)next[0] | (uint32_t)next[1] << 8 | (uint32_t)next[2] << 16 |
                                (uint32_t)next[3] << 24);
        state = table[7][low & 0xff] ^ table[6][(low >> 8) & 0xff] ^ table[5][(low >> 16) & 0xff] ^
                table[4][low >> 24] ^ table[3][next[4]] ^ table[2][next[5]] ^ table[1][next[6]] ^ table[0][next[7]];
        next += 8;
        count -= 8;
    }
    while (count--) state = (state >> 8) ^ table[0][(state ^ *next++) & 0xff];
    return ~state;
}

#if defined(__x86_64__)

#include <nmmintrin.h>

bool flotilla_crc32c_hardware_available(void) { return __builtin_cpu_supports("sse4.2"); }

__attribute__((target("sse4.2"))) uint32_t flotilla_crc32c_hardware(uint32_t crc, const void *bytes, size_t count) {
    const uint8_t *next = bytes;
    uint64_t state = ~crc;
    for (; count >= 3 * LANE; next += 3 * LANE, count -= 3 * LANE) {
        uint64_t second = 0, third = 0;
        for (int offset = 0; offset < LANE; offset += 8) {
            state = _mm_crc32_u64(state, word_at(next + offset));
            second = _mm_crc32_u64(second, word_at(next + LANE + offset));
            third = _mm_crc32_u64(third, word_at(next + 2 * LANE + offset));
        }
        state = skip_lane(skip_lane((uint32_t)state) ^ (uint32_t)second) ^ (uint32_t)third;
    }
    for (; count >= 8; next += 8, count -= 8) state = _mm_crc32_u64(state, word_at(next));
    uint32_t tail = (uint32_t)state;
    if (count >= 4) {
        uint32_t word;
        memcpy(&word, next, 4);
        tail = _mm_crc32_u32(tail, word);
        next += 4;
        count -= 4;
    }
    while (count--) tail = _mm_crc32_u8(tail, *next++);
    return ~tail;
}

#elif defined(__aarch64__)

#include <arm_acle.h>

bool flotilla_crc32c_hardware_available(void) {
#if defined(__linux__)
    return (getauxval(AT_HWCAP) & HWCAP_CRC32) != 0;
#else
    return true;
#endif
}

__attribute__((target("crc"))) uint32_t flotilla_crc32c_hardware(uint32_t crc, const void *bytes, size_t count) {
    const uint8_t *next = bytes;
    uint32_t state = ~crc;
    for (; count >= 3 * LANE; next += 3 * LANE, count -= 3 * LANE) {
        uint32_t second = 0, third = 0;
        for (int offset = 0; offset < LANE; offset += 8) {
            state = __crc32cd(state, word_at(next + offset));
            second = __crc32cd(second, word_at(next + LANE + offset));
            third = __crc32cd(third, word_at(next + 2 * LANE + offset));
        }
        state = skip_lane(skip_lane((uint32_t)state) ^ (uint32_t)second) ^ (uint32_t)third;
    }
    for (; count >= 8; next += 8, count -= 8) state = __crc32cd(state, word_at(next));
    while (count--) state = __crc32cb(state, *next++);
    return ~state;
}

#else

bool flotilla_crc32c_hardware_available(void) { return false; }

uint32_t flotilla_crc32c_hardware(uint32_t crc, const void *bytes, size_t count) {
    return flotilla_crc32c_table(crc, bytes, count);
}

#endif

uint32_t flotilla_crc32c(uint32_t crc, const void *bytes, size_t count) {
    return has_instruction ? flotilla_crc32c_hardware(crc, bytes, count) : flotilla_crc32c_table(crc, bytes, count);
}
