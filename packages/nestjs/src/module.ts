import type { DynamicModule, FactoryProvider, ModuleMetadata, OnModuleInit } from "@nestjs/common";
import { DiscoveryModule, DiscoveryService } from "@nestjs/core";
import { SCHEDULER } from "./decorators.ts";
import { createLifecycle, HOOKS, LIFECYCLE, type Lifecycle } from "./lifecycle.ts";
import type { MeshModuleOptions } from "./options.ts";

const OPTIONS = Symbol("MeshModuleOptions");
const SCOPE_CHECK = Symbol("MeshModuleScopeCheck");

/**
 * Holds the lifecycle hooks. NestJS 12.8 starts global modules and all that they inject first,
 * whatever their distance, so this module is not global and exports nothing.
 */
const hooksModule: DynamicModule = {
  module: class MeshHooksModule {},
  providers: [{ provide: HOOKS, inject: [LIFECYCLE], useFactory: ({ hooks }: Lifecycle) => hooks }],
};

/** A factory for the options, the providers that it receives, and the modules that export them. */
export type MeshModuleAsyncOptions = Pick<ModuleMetadata, "imports"> &
  Pick<FactoryProvider<MeshModuleOptions>, "inject" | "useFactory">;

/** A global module that provides the scheduler and runs all decorated methods. Import it once. */
// biome-ignore lint/complexity/noStaticOnlyClass: Nest identifies a module by its class
export class MeshModule {
  static forRoot(options: MeshModuleOptions): DynamicModule {
    return MeshModule.forRootAsync({ useFactory: () => options });
  }

  static forRootAsync(options: MeshModuleAsyncOptions): DynamicModule {
    const { imports = [], inject = [], useFactory, ...others } = options;
    if (typeof useFactory !== "function" || Object.keys(others).length > 0) {
      const rule = "takes a useFactory function, and optionally imports and inject";
      throw new TypeError(
        `MeshModule.forRootAsync ${rule}, found { ${Object.keys(options).join(", ")} }`,
      );
    }
    return {
      module: MeshModule,
      global: true,
      imports: [DiscoveryModule, hooksModule, ...imports],
      providers: [
        { provide: OPTIONS, inject, useFactory },
        { provide: LIFECYCLE, inject: [OPTIONS, DiscoveryService], useFactory: createLifecycle },
        {
          provide: SCHEDULER,
          inject: [LIFECYCLE],
          useFactory: (lifecycle: Lifecycle) => lifecycle.provideScheduler(),
        },
        { provide: SCOPE_CHECK, inject: [DiscoveryService], useFactory: scopeCheck },
      ],
      exports: [SCHEDULER, LIFECYCLE],
    };
  }
}

/** Nest calls no hooks on a request-scoped provider, so the scheduler would never start. */
function scopeCheck(discovery: DiscoveryService): OnModuleInit {
  return {
    onModuleInit() {
      const options = discovery.getProviders().find(({ token }) => token === OPTIONS);
      if (options?.isDependencyTreeStatic()) return;
      throw new TypeError(
        "MeshModule.forRootAsync injects a request-scoped provider: inject only singletons",
      );
    },
  };
}
