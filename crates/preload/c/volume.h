// A volume of limited size: the files below `dir` and what others have taken must fit into it. All of it under `lock`.
#pragma once

#define BLOCK 4096

static uint64_t counted;
static const char *uncounted;

static int count(const char *path, const struct stat *st, int kind, struct FTW *where) {
  if (uncounted && strstr(path + strlen(dir), uncounted)) return 0;
  if (kind == FTW_F) counted += st->st_blocks * 512;
  return 0;
}

static int is_limited(void) { return control && control->volume_size; }

static uint64_t free_bytes(void) {
  counted = control->volume_taken;
  nftw(dir, count, 8, FTW_PHYS);
  return counted < control->volume_size ? control->volume_size - counted : 0;
}

// Whether the volume has no room for a file to reach to `end`; errno is set then. Writes into holes are not counted.
static int overflows(const struct stat *st, uint64_t end) {
  uint64_t has = (st->st_size + BLOCK - 1) / BLOCK, needs = (end + BLOCK - 1) / BLOCK;
  if (!is_limited() || needs <= has || (needs - has) * BLOCK <= free_bytes()) return 0;
  control->failed++;
  errno = ENOSPC;
  return 1;
}
