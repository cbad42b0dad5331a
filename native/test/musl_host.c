// Loads the addon for musl into a program that uses musl, as Node does, and lets it define its exports. load_musl.sh
// builds it. The functions below are the part of Node-API that this takes.
#include <dlfcn.h>
#include <stdio.h>
#include <string.h>

typedef void* Value;
typedef Value (*Callback)(void* env, void* info);

static int exported;
static int constants;
static Callback last_function;
static char object, number, function, class;

static int Return(Value* out, Value value) {
  if (out != NULL) *out = value;
  return 0;
}
int napi_open_handle_scope(void* env, Value* out) { return Return(out, env); }
int napi_close_handle_scope(void* env, void* scope) { return env == scope ? 0 : 1; }
int napi_create_object(void* env, Value* out) { return Return(out, env == NULL ? NULL : &object); }
int napi_create_double(void* env, double value, Value* out) { return Return(out, value < 0 ? env : &number); }
int napi_create_reference(void* env, Value value, unsigned count, Value* out) {
  return Return(out, count == 0 ? env : value);
}
int napi_delete_reference(void* env, void* reference) { return env == reference ? 1 : 0; }
int napi_get_reference_value(void* env, void* reference, Value* out) {
  return env == NULL ? 1 : Return(out, reference);
}
int napi_add_finalizer(void* env, Value value, void* data, void* finalize, void* hint, Value* out) {
  (void)data, (void)finalize, (void)hint;
  return env == NULL ? 1 : Return(out, value);
}
int napi_create_function(void* env, const char* name, size_t length, Callback call, void* data, Value* out) {
  (void)env, (void)name, (void)length, (void)data;
  last_function = call;
  return Return(out, &function);
}
int napi_define_class(void* env, const char* name, size_t length, Callback create, void* data, size_t count,
                      const void* properties, Value* out) {
  (void)env, (void)length, (void)data, (void)properties;
  printf("class %s with %zu members\n", name, count);
  return create == NULL ? 1 : Return(out, &class);
}
int napi_set_named_property(void* env, Value of, const char* name, Value value) {
  (void)env;
  if (of != &object || value == NULL) return 1;
  if (value == &number) ++constants;
  if (value == &class || value == &function || value == &object) printf("export %s\n", name), ++exported;
  return 0;
}

int main(int count, char** arguments) {
  void* const addon = count == 2 ? dlopen(arguments[1], RTLD_NOW | RTLD_LOCAL) : NULL;
  if (addon == NULL) {
    fprintf(stderr, "musl_host: %s\n", count == 2 ? dlerror() : "needs the path of an addon");
    return 1;
  }
  int env = 0;
  Value (*init)(void*, Value) = (Value(*)(void*, Value))dlsym(addon, "napi_register_module_v1");
  if (init == NULL || init(&env, &object) != &object) return 1;
  printf("%d exports, %d constants\n", exported, constants);
  return exported == 18 && constants > 10 && last_function != NULL ? 0 : 1;
}
